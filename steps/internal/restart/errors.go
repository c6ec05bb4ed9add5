package restart

import (
	"errors"
	"fmt"
)

// ErrInconclusive is in the error of a proof that failed without evidence against the new pod.
var ErrInconclusive = errors.New("the restart is not proven yet")

// ErrLostNode is the ErrInconclusive of a proof that waits for a lost Kubernetes node.
var ErrLostNode = fmt.Errorf("%w", ErrInconclusive)

// errSyncing is in the error of a proof whose validators were jailed before their restart, and whose
// new pods run. They lose nothing by waiting, and their previous revision did not keep them signing.
var errSyncing = errors.New("its node has not synced yet")

// errWrongRevision is the error of a rollback whose pod has another revision than the intended one.
var errWrongRevision = errors.New("the pod has another revision")

// errKeyless is in the error of a proof whose new pod cannot sign, because a user removed the
// private key from its Secret during the restart.
var errKeyless = errors.New("the Secret no longer holds the private key")

// outOfTimeError ends the proof of a pod that was still starting when jailing came near.
type outOfTimeError struct{ error }

func (e outOfTimeError) Unwrap() error { return e.error }
