package cli

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// adaptClaim chooses the properties of the volumes that the flags leave open, by what the cluster has. It returns notes
// on those choices. A request that fails leaves the defaults.
func (m *manifestFlags) adaptClaim(ctx context.Context, clients *kube.Clients) (notes []string, err error) {
	name := m.FirstStatefulSet()
	if set, err := clients.Kube.AppsV1().StatefulSets(m.Name).Get(ctx, name, metav1.GetOptions{}); err == nil && len(set.Spec.VolumeClaimTemplates) > 0 {
		return nil, m.keepClaimTemplate(name, set.Spec.VolumeClaimTemplates[0].Spec)
	}
	claim, err := clients.Kube.CoreV1().PersistentVolumeClaims(m.Name).Get(ctx, "data-"+name+"-0", metav1.GetOptions{})
	if err == nil && m.Claim.Size.IsZero() { // the claims have outlived their StatefulSet, and the retention must fit them
		m.Claim.Size = *claim.Spec.Resources.Requests.Storage()
	}
	if m.Claim.AccessMode == "" && ignoresFSGroup(clients) {
		m.Claim.AccessMode = corev1.ReadWriteOnce
		notes = append(notes, fmt.Sprintf("The claims are %s, because Kubernetes before 1.32 leaves many volumes with %s unwritable.",
			corev1.ReadWriteOnce, corev1.ReadWriteOncePod))
	}
	return notes, nil
}

// keepClaimTemplate makes the manifest match the claim template of an existing StatefulSet, which is immutable.
func (m *manifestFlags) keepClaimTemplate(statefulSet string, existing corev1.PersistentVolumeClaimSpec) error {
	size, mode := *existing.Resources.Requests.Storage(), cmp.Or(existing.AccessModes...)
	if !m.Claim.Size.IsZero() && !m.Claim.Size.Equal(size) || cmp.Or(m.Claim.AccessMode, mode) != mode {
		return fault.New(fault.Config, "StatefulSet %s has claims of %s with %s, which Kubernetes cannot change", statefulSet, size.String(), mode).
			WithAdvice("omit --storage and --access-mode, or choose another --name")
	}
	m.Claim = devnet.Claim{Size: size, AccessMode: mode}
	return nil
}

// ignoresFSGroup reports whether the cluster's kubelets do not apply fsGroup to a ReadWriteOncePod volume of a CSI driver
// with the default fsGroupPolicy.
func ignoresFSGroup(clients *kube.Clients) bool {
	info, err := clients.Kube.Discovery().ServerVersion()
	if err != nil {
		return false
	}
	server, err := version.ParseGeneric(info.GitVersion)
	return err == nil && server.LessThan(version.MajorMinor(1, 32))
}
