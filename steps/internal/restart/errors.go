package restart

import (
	"errors"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// ErrInconclusive reports that a restart could not be verified, although nothing shows that the new pod is at fault.
var ErrInconclusive = errors.New("the restart is not proven yet")

// ErrKubernetesNodeLost is an ErrInconclusive whose cause is a pod on an unreachable Kubernetes node.
var ErrKubernetesNodeLost = fmt.Errorf("%w", ErrInconclusive)

// errWrongRevision is the error of a rollback whose pod has another revision than the intended one.
var errWrongRevision = errors.New("the pod has another revision")

// errPrivateKeyMissing reports that the new pod cannot sign, because a user removed the private key from its Secret
// during the restart.
var errPrivateKeyMissing = errors.New("the Secret no longer holds the private key")

// jailDeadlineExceededError reports that a pod was still starting when its validator was about to be jailed.
type jailDeadlineExceededError struct{ error }

func (e jailDeadlineExceededError) Unwrap() error { return e.error }

// haltedByOthersError reports that the chain did not resume after a pause, and that the diagnosis of the halt names
// validators that were not restarted. The advice is not part of the message, because it is obsolete if a rollback ends
// the halt.
type haltedByOthersError struct {
	error
	advice remedy.Advice
}

func (e haltedByOthersError) Unwrap() error { return e.error }
