package cli

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// urlFlags has every flag that takes a URL, with what keeps its credentials from the viewers of the namespace.
var urlFlags = map[string]string{
	"resync --snapshot":     "TestCredentialsThatNoSecretCanHoldAreRefused",
	"new node --genesis":    "TestTheManifestHasNoCredentials of package devnet",
	"new node --rpc":        "TestTheManifestHasNoCredentials of package devnet",
	"new node --snapshot":   "TestTheManifestHasNoCredentials of package devnet",
	"clusters add --server": "the URL is stored only in the Secret with the members' kubeconfig",
	"profile check --node":  "the command stores nothing",
}

func TestEveryFlagThatTakesAURLIsListed(t *testing.T) {
	t.Parallel()
	var found []string
	var visit func(path string, parent *cobra.Command)
	visit = func(path string, parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			require.NotContains(t, cmd.Name()+strings.Split(strings.TrimPrefix(cmd.Use, cmd.Name()), "--")[0], "URL", "a URL as an argument")
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if strings.Contains(f.Usage, "URL") {
					found = append(found, path+cmd.Name()+" --"+f.Name)
				}
			})
			visit(path+cmd.Name()+" ", cmd)
		}
	}
	visit("", Command())
	require.ElementsMatch(t, slices.Collect(maps.Keys(urlFlags)), found)
}

func TestCredentialsThatNoSecretCanHoldAreRefused(t *testing.T) {
	t.Parallel()
	const withoutSecret, withoutWrapper = `{"command":["rollcall-node"]}`, `{}`
	for name, c := range map[string]struct {
		node, arguments, advice string
		isForbidden             bool
	}{
		"a password, for a node that does not load the Secret": {
			node: withoutSecret, arguments: "https://ann:s3cret@example.com/a.tar", advice: "roll validator-1 --outdated --no-rollback"},
		"a signature, for a node that does not load the Secret": {
			node: withoutSecret, arguments: "https://example.com/a.tar?X-Amz-Signature=s3cret", advice: "envFrom"},
		"a path that is marked as private": {node: withoutSecret, arguments: "https://example.com/s3cret/a.tar#private", advice: "envFrom"},
		"a dry run of such a resync":       {node: withoutSecret, arguments: privateArchive + " --dry-run", advice: "envFrom"},
		"a user who may not write the Secret": {
			node: withoutWrapper, arguments: privateArchive, isForbidden: true, advice: "ask an administrator for permission to create secrets"},
		"a password beside a reference": {
			node: withoutWrapper, arguments: "https://ann:s3cret@example.com/{ROLLCALL_RPC_PATH}", advice: "whole URL"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var j finishedJob
			patches := withSnapshotSecret(&j, c.node)
			if c.isForbidden {
				j.routes["/secrets"] = func(w http.ResponseWriter, _ *http.Request) {
					w.WriteHeader(http.StatusForbidden)
					_, _ = io.WriteString(w, `{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"Forbidden","code":403}`)
				}
			}
			out, log, err := typed(t, append(strings.Fields("resync validator-1 --yes --wait=false --snapshot "+c.arguments), j.cluster(t))...)
			require.Empty(t, j.variables(), "no Job is created")
			require.Equal(t, fault.Refused, fault.CodeOf(err), err)
			require.Contains(t, fault.Describe(err).Next, c.advice)
			require.NotContains(t, out+log+err.Error(), "s3cret")
			require.Empty(t, patches)
		})
	}
}
