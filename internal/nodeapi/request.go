// Package nodeapi defines the protocol between Rollcall's operations and rollcall-node, the wrapper that runs the chain
// binary in a pod. Rollcall sends requests through a ConfigMap, and rollcall-node reports in its log.
//
// A request does not always arrive: the kubelet can serve the ConfigMap from a stale cache.
// Only a report in the log proves that a request has arrived.
package nodeapi

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// HaltHeightVariable in the node container's environment sets the chain binary's halt-height.
	HaltHeightVariable = "ROLLCALL_HALT_HEIGHT"
	// ResyncVariable is the environment variable that passes an encoded ResyncRequest to the restore Job. That Job
	// replaces the data of a stopped node that does not use rollcall-node.
	ResyncVariable = "ROLLCALL_RESYNC"
	// Port is the HTTP port of rollcall-node.
	Port = 26670
	// DataPath is the path on Port that serves an archive of a halted node's chain data.
	DataPath = "/data.tar"
)

// ResyncRequest is a request to replace the chain data on a node's volume. The signing state (priv_validator_state.json)
// is kept. Either rollcall-node carries out the request, or a restore Job that mounts the volume does.
type ResyncRequest struct {
	// ID identifies the request. Each ID is carried out only once on a volume.
	ID string `json:"id"`
	// SnapshotURL is the URL of an archive. Without it, the node uses state sync.
	SnapshotURL string `json:"snapshot,omitempty"`
	// SHA256 is the archive's digest in hex; optional.
	SHA256 string `json:"sha256,omitempty"`
	// KeepOldData keeps the previous data permanently, in old-data/ID on the volume. By default it is deleted once the
	// new data works.
	KeepOldData bool `json:"keepOld,omitempty"`
	// DeleteFirst allows the deletion of the previous data before the new data works, if the volume
	// cannot hold both.
	DeleteFirst bool `json:"deleteFirst,omitempty"`
	// MinSigningHeight raises the height in priv_validator_state.json, so that the key signs only above this height. It
	// is required if that file is lost or unreadable.
	MinSigningHeight int64 `json:"minSigningHeight,omitempty"`
	// UpgradeHeight is the height of the chain's last upgrade. Older data is refused.
	UpgradeHeight int64 `json:"upgradeHeight,omitempty"`
	// ChainID is the chain that the archive must belong to. Only the restore Job reads it.
	ChainID string `json:"chainID,omitempty"`
	// RPC optionally lists the URLs of synced nodes that confirm the archive's last block. Only the restore Job
	// reads it.
	RPC []string `json:"rpc,omitempty"`
	// MountsDataDirOnly is true if the restore Job mounts the data directory, but not the home directory.
	MountsDataDirOnly bool `json:"dataOnly,omitempty"`
	// CheckOwner makes the restore Job refuse data whose files belong to another Unix user.
	CheckOwner bool `json:"checkOwner,omitempty"`
	// FinalAction is set for a follow-up restore Job, after an earlier Job has installed the new data. The Job then
	// only restores or deletes the previous data.
	FinalAction PreviousDataAction `json:"conclude,omitempty"`
}

// PreviousDataAction specifies what happens to the previous chain data, which a resync has moved aside.
type PreviousDataAction string

// The values of PreviousDataAction.
const (
	// RestorePreviousData rolls back to the previous data.
	RestorePreviousData PreviousDataAction = "Revert"
	// DeletePreviousData deletes the previous data.
	DeletePreviousData PreviousDataAction = "Discard"
)

// ResyncEntry returns the key in the settings ConfigMap that holds a validator's resync request. name is the value
// of POD_NAME in the validator's pod.
func ResyncEntry(name string) string { return "resync." + name + ".json" }

// Encode returns the request as ParseResync reads it.
func (r ResyncRequest) Encode() string {
	raw, _ := json.Marshal(r) // strings and numbers always encode
	return string(raw)
}

var (
	idPattern     = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)
	digestPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// ParseResync decodes and validates a request. Errors are a fault.Config, and never quote the URL.
func ParseResync(text string) (r ResyncRequest, err error) {
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return ResyncRequest{}, fault.New(fault.Config, "the resync request is not valid JSON").Wrap(err)
	}
	if r.SHA256, err = ParseDigest(r.SHA256); err != nil {
		return ResyncRequest{}, err
	}
	switch {
	case !idPattern.MatchString(r.ID):
		return ResyncRequest{}, fault.New(fault.Config, "the resync request's id must be 1 to 128 letters, digits, dots, dashes or underscores")
	case r.SHA256 != "" && r.SnapshotURL == "":
		return ResyncRequest{}, fault.New(fault.Config, "the resync request has a SHA-256 but no snapshot")
	case r.MinSigningHeight < 0 || r.UpgradeHeight < 0:
		return ResyncRequest{}, fault.New(fault.Config, "the resync request has a negative height")
	}
	return r, nil
}

// ParseDigest returns a SHA-256 in lowercase hex. It accepts the prefix "sha256:", a line of
// sha256sum, and an empty text.
func ParseDigest(text string) (string, error) {
	words := strings.Fields(strings.ToLower(text))
	if len(words) == 0 {
		return "", nil
	}
	if digest := strings.TrimPrefix(words[0], "sha256:"); digestPattern.MatchString(digest) {
		return digest, nil
	}
	return "", fault.New(fault.Config, "%q is not a SHA-256", fault.Truncate(text, 80)).WithAdvice("specify 64 hex digits, as sha256sum prints them")
}
