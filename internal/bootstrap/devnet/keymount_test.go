package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// The restart check "key mount" must recognize the keys of exactly the validators that a manifest provides for.
func TestTheMountsOfTheKeysAreRecognized(t *testing.T) {
	t.Parallel()
	for _, each := range []bool{false, true} {
		o := options(t, func(o *Options) { o.StatefulSetPerValidator, o.Accounts = each, 5 })
		_, all := file(t, o)
		n := as[v1alpha1.ValidatorNetwork](t, all["ValidatorNetwork "+o.Name])
		order := roster.LayoutOf(&n)
		pod := as[appsv1.StatefulSet](t, all["StatefulSet "+order.StatefulSetName(0)]).Spec.Template.Spec
		for ordinal := range o.Accounts + 1 {
			mounted := ordinal == 0 || !each && ordinal < o.Accounts
			require.Equal(t, mounted, workload.ReadsSecretEntry(&pod, order.SecretName(ordinal), genesis.ConsensusEntry), ordinal)
		}
	}
}
