package devnet

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Claim describes the volume of each node. An empty field has its default.
type Claim struct {
	Size       resource.Quantity
	AccessMode corev1.PersistentVolumeAccessMode
}

// ParseClaim reads the values of --storage and --access-mode, which may be empty.
func ParseClaim(size, accessMode string) (claim Claim, err error) {
	if size != "" {
		const minBytes = 1_000_000_000 // a smaller value most likely lacks its unit
		if claim.Size, err = resource.ParseQuantity(size); err != nil || claim.Size.CmpInt64(minBytes) < 0 {
			return Claim{}, fault.New(fault.Config, "invalid --storage %q: must be a size of at least 1Gi, such as 20Gi", size)
		}
	}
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
