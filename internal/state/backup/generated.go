package backup

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const keylessAdvice = "add --recipient age1..., with a public key from age-keygen, or --without-keys " +
	"(in a workflow: -p recipients=age1... or -p withoutKeys=true; in a Job: ROLLCALL_BACKUP_RECIPIENTS or ROLLCALL_BACKUP_WITHOUT_KEYS=true)"

// requireNoGeneratedKeys refuses a backup without keys if the genesis Job or add-candidate has generated a key. Such a key is in no
// manifest, so the user may have no other copy.
func requireNoGeneratedKeys(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork, layout roster.Layout, genesis *Genesis) error {
	refusal := fault.New(fault.Refused, "the backup of network %s would omit keys that Rollcall has generated; nothing was written", n.Name).
		WithAdvice(keylessAdvice)
	if len(genesis.summary().Nodes) > 0 {
		return refusal
	}
	for _, ordinal := range layout.PossibleValidators(n) {
		cluster, name := layout.Cluster(ordinal), census.SecretName(n, ordinal)
		secret, err := clients.ForCluster(cluster).Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err), apierrors.IsForbidden(err): // a network with the user's own keys must not need permission to read them
		case err != nil:
			return fault.New(fault.Transient, "cannot check whether the backup would omit keys that Rollcall has generated").
				Wrap(kube.WrapWithCluster(cluster, kube.WrapAPIError(err, "get", "secrets", clients.Namespace, name))).WithAdvice(keylessAdvice)
		case secret.Annotations[roster.CandidateAnnotation] != "":
			return refusal
		}
	}
	return nil
}
