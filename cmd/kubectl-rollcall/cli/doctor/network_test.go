package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestTheFixForAConditionIsItsOwnRemedy(t *testing.T) {
	t.Parallel()
	n, command := &v1alpha1.ValidatorNetwork{}, remedy.UpgradeTo("IMAGE")
	n.Status.Conditions = []metav1.Condition{{
		Type: v1alpha1.ConditionUpgradeUnprepared, Status: metav1.ConditionTrue, Message: "spec.upgrades has no entry; run: " + command.String(),
	}}
	n.Status.Remedies = []v1alpha1.Remedy{{RemedyAction: v1alpha1.RemedyAction(command)}}
	x := &examination{network: n}
	x.checkConditions()
	require.Equal(t, "kubectl rollcall upgrade IMAGE", x.checks[0].Advice.String())
}

func TestADesiredCountAboveTheLimitFails(t *testing.T) {
	t.Parallel()
	x := examineFour(func(n *v1alpha1.ValidatorNetwork) { n.Spec.Safety.MaxValidators = 4 })
	x.checkValidatorCount()
	require.Empty(t, x.checks)
	x.network.Spec.Safety.MaxValidators = 3
	x.checkValidatorCount()
	require.Equal(t, diag.Failed, x.checks[0].Severity)
	require.Equal(t, "4 validators are above the limit of 3", x.checks[0].Message)
}
