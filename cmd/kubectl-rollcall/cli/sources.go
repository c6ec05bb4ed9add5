package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkSources validates the image and the snapshot URL of an operation, before any object stores them. It returns a
// secretURL if the snapshot URL may contain credentials and can be passed in a Secret.
func (t *target) checkSources(cmd *cobra.Command, values operation.Values) (*secretURL, error) {
	if err := step.CheckImage(t.planned.Image); t.planned.Image != "" && err != nil {
		return nil, err
	}
	request, err := t.planned.Request()
	if err != nil || !chain.MayHoldCredentials(request.Snapshot) {
		return nil, err
	}
	if isDryRun(values) { // it downloads nothing
		values[operation.ParamSnapshot] = chain.WithoutCredentials(request.Snapshot)
		return nil, nil
	}
	private, err := t.secretURL(cmd.Context(), request.Snapshot)
	if fault.Is(err, fault.Config) { // the nodes and the Roles of 0.3.0 allow only a literal URL
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: every viewer of the namespace can read the URL in the run\n"+
			"cause: %v\nnext:  if the URL has credentials, pass it in a Secret; see docs/reference/snapshots.md#private-archives\n", err)
		return nil, nil
	}
	return private, err
}

// submitPrivate submits a run that has only a reference to its snapshot's URL. The URL stays in the
// Secret unless the run is known to have succeeded, because reconcile may have to finish the resync.
func (t *target) submitPrivate(cmd *cobra.Command, flags runnerFlags, values operation.Values, u *secretURL) error {
	if err := u.store(cmd.Context()); err != nil {
		return err
	}
	values[operation.ParamSnapshot] = "{" + u.entry + "}"
	err := t.submit(cmd, flags, values)
	if err == nil && flags.wait {
		u.remove(cmd.Context(), cmd.ErrOrStderr())
	}
	return err
}
