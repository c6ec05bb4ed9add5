package sim

import (
	"bytes"

	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// stopsReturnedKey reports whether a write scales a validator's own StatefulSet to zero while its Secret holds
// the private key that signs in another network. Only that write needs no lock.
func (w *world) stopsReturnedKey(write cluster.Write) bool {
	if !w.Each || write.Resource != cluster.StatefulSets || !bytes.Contains(write.Patch, []byte(`"replicas":0`)) {
		return false
	}
	v := w.setOwner(write.Name)
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	return private && v.elsewhere != nil && v.elsewhere.Key == key.address
}
