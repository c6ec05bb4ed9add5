package gate

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
)

// KeyState is whether a pod has loaded a private consensus key, according to the log of its entrypoint
// rollcall-node.
type KeyState int

// The states of a key.
const (
	KeyUnknown KeyState = iota // the pod has not started yet, or the request has failed
	HasKey
	NoKey
	KeyUnreported // the pod does not run rollcall-node, or permission to read its log is missing
	KeyReportLost // its log was rotated, and rollcall-node has not repeated the report
)

// Keyless reports whether a pod that was started with only a public key is assumed to have no private key. For a pod
// that cannot report its key, the only evidence is that the key does not sign.
func (k KeyState) Keyless() bool { return k == NoKey || k == KeyUnreported }

// ReportsKey reports whether a pod's node starts through rollcall-node.
func ReportsKey(p *corev1.Pod) bool {
	return nodepod.Runs(workload.NodeContainer(p))
}

// KeyReport reads from rollcall-node's log which key it has loaded.
func KeyReport(ctx context.Context, s *step.Session, p *corev1.Pod) KeyState {
	if p == nil {
		return KeyUnknown
	}
	if !ReportsKey(p) {
		return KeyUnreported
	}
	log, err := workload.LogHead(ctx, s.Clients, p)
	if errors.Is(err, workload.ErrNoLogs) {
		s.Log.Warn("the key that the pod has loaded is not checked", "pod", p.Name, "error", err)
		return KeyUnreported
	}
	for line := range strings.Lines(log) {
		var report struct {
			RemoteSigner *bool `json:"remoteSigner"`
		}
		switch {
		case json.Unmarshal([]byte(line), &report) != nil || report.RemoteSigner == nil:
		case *report.RemoteSigner:
			return NoKey
		default:
			return HasKey
		}
	}
	if err == nil && workload.Ready(p) {
		return KeyReportLost
	}
	return KeyUnknown
}

// LacksPrivateKey reports whether neither a validator's Secret nor its pod has a private consensus key.
func LacksPrivateKey(ctx context.Context, s *step.Session, ordinal int, p *corev1.Pod) (bool, error) {
	_, remote, err := admission.SecretKey(ctx, s, ordinal)
	return err == nil && remote && KeyReport(ctx, s, p).Keyless(), err
}
