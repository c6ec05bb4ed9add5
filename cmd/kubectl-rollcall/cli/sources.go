package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file checks the sources from which an operation downloads: a container image, or the URL of a snapshot for a resync (which replaces a
// chain node's data). The parameters of a Workflow or Job are visible to every viewer of the namespace, so a URL that may contain credentials
// is passed in a Secret instead.

// checkSources validates the image and the snapshot URL of an operation, before any object stores them. It returns a
// secretURL if the snapshot URL may contain credentials and can be passed in a Secret. It refuses credentials that no Secret can hold.
func (t *target) checkSources(cmd *cobra.Command, values operation.Values) (*secretURL, error) {
	if err := step.CheckImage(t.planConfig.Image); t.planConfig.Image != "" && err != nil {
		return nil, err
	}
	request, err := t.planConfig.Request()
	if err != nil || !chain.MayHoldCredentials(request.Snapshot) {
		return nil, err
	}
	urlInSecret, err := t.prepareSecretURL(cmd.Context(), request.Snapshot)
	switch noSecret := fault.HasCode(err, fault.Config); { // a Secret cannot be used, for example because the pod does not load it
	case noSecret && chain.HasCredentials(request.Snapshot):
		return nil, fault.New(fault.Refused, "the snapshot's URL has credentials, and cannot be passed in a Secret; nothing was changed").Wrap(err)
	case isDryRun(values): // a dry run downloads nothing, so it does not need the credentials
		values[operation.ParamSnapshot] = chain.WithoutCredentials(request.Snapshot)
		return nil, nil
	case noSecret: // every archive's URL has a path, so a path alone is no reason to refuse
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: every viewer of the namespace can read the URL in the run\n"+
			"cause: %s\nnext:  if its path has a token, append #private to the URL\n", fault.Describe(err).Summary)
		return nil, nil
	}
	return urlInSecret, err
}

// submitWithSecretURL stores the snapshot URL in the Secret, and submits the operation with only the Secret's data key in place of the URL.
// The URL stays in the Secret unless the operation is known to have succeeded, because Rollcall's drift repair may need the URL to finish
// an interrupted resync.
func (t *target) submitWithSecretURL(cmd *cobra.Command, flags runnerFlags, values operation.Values, snapshotURL *secretURL) error {
	if err := snapshotURL.store(cmd.Context()); err != nil {
		return err
	}
	values[operation.ParamSnapshot] = "{" + snapshotURL.dataKey + "}"
	err := t.submit(cmd, flags, values)
	if err == nil && flags.wait {
		snapshotURL.remove(cmd.Context(), cmd.ErrOrStderr())
	}
	return err
}
