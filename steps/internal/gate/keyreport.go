package gate

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
)

// This file determines whether a running pod has loaded a private consensus key. Before a key is used somewhere else,
// Rollcall must know that the old pod no longer has it. The evidence is the log of rollcall-node, Rollcall's optional
// wrapper that starts the chain binary.

// KeyState is whether a pod has loaded a private consensus key.
type KeyState int

// The states of a key.
const (
	KeyUnknown    KeyState = iota // the pod has not started yet, or the request for its log has failed
	KeyLoaded                     // rollcall-node reports that the node signs with a private key of its own
	KeyNotLoaded                  // rollcall-node reports that the node uses a remote signer
	KeyUnreported                 // the pod does not run rollcall-node, or permission to read its log is missing
	KeyReportLost                 // the pod's log was rotated, and no longer has the line in which rollcall-node reports the key
)

// IsAssumedKeyless reports whether a pod that was started with only a public key may be treated as having no private
// key. That includes a pod that cannot report its key (KeyUnreported). For such a pod, the caller's only evidence is
// that no signatures of the key appear on the chain.
func (k KeyState) IsAssumedKeyless() bool { return k == KeyNotLoaded || k == KeyUnreported }

// CanReportKey reports whether a pod's node starts through rollcall-node.
func CanReportKey(pod *corev1.Pod) bool {
	return nodepod.UsesWrapper(workload.NodeContainer(pod))
}

// ReadKeyState reads from rollcall-node's log whether the pod has loaded a private key.
func ReadKeyState(ctx context.Context, session *step.Session, pod *corev1.Pod) KeyState {
	if pod == nil {
		return KeyUnknown
	}
	if !CanReportKey(pod) {
		return KeyUnreported
	}
	log, err := workload.LogHead(ctx, session.Clients, pod)
	if errors.Is(err, workload.ErrNoLogs) {
		session.Log.Warn("the key that the pod has loaded is not checked", "pod", pod.Name, "error", err)
		return KeyUnreported
	}
	usesRemoteSigner, found := nodelog.KeyReport(log)
	switch {
	case usesRemoteSigner:
		return KeyNotLoaded
	case found:
		return KeyLoaded
	case err == nil && workload.IsReady(pod):
		return KeyReportLost
	}
	return KeyUnknown
}

// LacksPrivateKey reports whether neither a validator's Secret nor its pod has a private consensus key.
func LacksPrivateKey(ctx context.Context, session *step.Session, ordinal int, pod *corev1.Pod) (bool, error) {
	_, hasOnlyPublicKey, err := precondition.ReadSecretKey(ctx, session, ordinal)
	return err == nil && hasOnlyPublicKey && ReadKeyState(ctx, session, pod).IsAssumedKeyless(), err
}
