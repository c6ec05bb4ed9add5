package devnet

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Claim describes the volume of each node. An empty field has its default.
type Claim struct {
	AccessMode corev1.PersistentVolumeAccessMode
}

// ParseClaim reads the value of --access-mode, which may be empty.
func ParseClaim(accessMode string) (claim Claim, err error) {
	for _, mode := range []corev1.PersistentVolumeAccessMode{"", corev1.ReadWriteOncePod, corev1.ReadWriteOnce} {
		if strings.EqualFold(accessMode, string(mode)) {
			claim.AccessMode = mode
			return claim, nil
		}
	}
	return Claim{}, fault.New(fault.Config, "invalid --access-mode %q: must be %s or %s", accessMode, corev1.ReadWriteOncePod, corev1.ReadWriteOnce)
}

// FirstStatefulSet returns the name of the StatefulSet that runs the first validator.
func (o *Options) FirstStatefulSet() string {
	if o.StatefulSetPerValidator {
		return statefulSetOf(0)
	}
	return sharedStatefulSet
}

func (o *Options) accessMode() corev1.PersistentVolumeAccessMode {
	return cmp.Or(o.Claim.AccessMode, corev1.ReadWriteOncePod)
}
