package workload

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// conflictRetries limits how often a write is retried after a conflict or a brief failure.
const conflictRetries = 8

// tokenCheckedObject writes one StatefulSet or Deployment. Each write checks and records the run's fencing token: a number
// that rises with every acquisition of the network's lock. A run that has lost the lock therefore cannot overwrite the
// changes of a newer run.
type tokenCheckedObject[T metav1.Object] struct {
	name      roster.Workload
	namespace string
	get       func(context.Context) (T, error)
	send      func(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
}

// change patches the spec fields and annotations that mutate returns, and returns the updated object. It returns nil if
// mutate has nothing to write. After a conflict or a brief failure, it reads the object and calls mutate again.
func (w tokenCheckedObject[T]) change(
	ctx context.Context, verb string, auth WriteAuth, mutate func(T) (spec map[string]any, annotations map[string]string, _ error),
) (result T, err error) {
	var zero T
	waits := retry.WithMaxRetries(conflictRetries, retry.WithJitter(20*time.Millisecond, retry.NewConstant(50*time.Millisecond)))
	mayHaveApplied := false // an earlier patch has failed in a way that leaves its outcome unknown
	err = backoff.Retry(ctx, waits, func(ctx context.Context) error {
		current, err := w.get(ctx)
		if err != nil {
			return err
		}
		if err := w.checkToken(current, verb, auth); err != nil {
			return err
		}
		spec, annotations, err := mutate(current)
		if err != nil {
			return err
		}
		result = zero
		if spec == nil {
			// Nothing is left to write. If an earlier patch had an unknown outcome, it has probably succeeded, so
			// report the object as updated.
			if mayHaveApplied {
				result = current
			}
			return nil
		}
		if err := auth.CheckLock(ctx); err != nil {
			return err
		}
		allAnnotations := map[string]any{TokenAnnotation: strconv.FormatInt(auth.Token, 10)}
		if auth.Network != "" {
			allAnnotations[NetworkAnnotation] = auth.Network
		}
		for key, value := range annotations {
			allAnnotations[key] = value
			if value == "" {
				allAnnotations[key] = nil // removes the annotation
			}
		}
		patch, err := json.Marshal(map[string]any{
			"metadata": map[string]any{"resourceVersion": current.GetResourceVersion(),
				"uid": string(current.GetUID()), "annotations": allAnnotations},
			"spec": spec,
		})
		if err != nil {
			return err
		}
		// A strategic merge patch changes only the named entries of lists such as containers.
		result, err = w.patch(ctx, types.StrategicMergePatchType, patch)
		if apierrors.IsConflict(err) {
			return retry.RetryableError(fault.New(fault.Transient, "%s %s: %w", verb, w.name, err))
		}
		err = w.wrapAPIError(err)
		if kube.IsBriefFailure(err) {
			mayHaveApplied = true
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil {
		return zero, err
	}
	return result, nil
}

// checkToken returns an error if a run with a higher fencing token has changed the object.
func (w tokenCheckedObject[T]) checkToken(s T, verb string, auth WriteAuth) error {
	if last := fencingRecordOf(s).Token; last > auth.Token {
		return fault.New(fault.LockLost, "%s %s: a newer run with token %d has changed it; this run has token %d", verb, w.name, last, auth.Token)
	}
	return nil
}

func (w tokenCheckedObject[T]) patch(ctx context.Context, kind types.PatchType, patch []byte, dryRun ...string) (T, error) {
	return w.send(ctx, w.name.Name, kind, patch, metav1.PatchOptions{FieldManager: fieldmanager.RollcallName, DryRun: dryRun})
}

// dryRunPatch checks by a dry run that the API server would accept a merge patch.
func (w tokenCheckedObject[T]) dryRunPatch(ctx context.Context, patch []byte) error {
	return kube.RetryIdempotentWrite(ctx, func() error {
		_, err := w.patch(ctx, types.MergePatchType, patch, metav1.DryRunAll)
		return w.wrapAPIError(err)
	})
}

func (w tokenCheckedObject[T]) wrapAPIError(err error) error {
	return kube.WrapAPIError(err, "patch", w.name.Resource()+"s.apps", w.namespace, w.name.Name)
}
