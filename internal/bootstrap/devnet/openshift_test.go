package devnet

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestTheGuidesCommandForOpenShiftCoversEveryPodOfADevnet(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../../docs/guides/cluster-requirements.md")
	require.NoError(t, err)
	command := regexp.MustCompile("add-scc-to-user[^`]*").FindString(string(guide))
	allowed := strings.Fields(command)

	podSpecs := map[string][]string{
		"StatefulSet":      {"spec", "template", "spec"},
		"Deployment":       {"spec", "template", "spec"},
		"Job":              {"spec", "template", "spec"},
		"CronJob":          {"spec", "jobTemplate", "spec", "template", "spec"},
		"WorkflowTemplate": {"spec"},
	}
	_, all := file(t, options(t))
	accounts := map[string]bool{}
	for name, object := range all {
		path, hasPods := podSpecs[object.GetKind()]
		if !hasPods {
			continue
		}
		account, _, err := unstructured.NestedString(object.Object, append(path, "serviceAccountName")...)
		require.NoError(t, err)
		account = cmp.Or(account, "default")
		require.Contains(t, allowed, account, name)
		accounts[account] = true
	}
	require.True(t, accounts["default"] && accounts["genesis"], "the validators and the genesis Job were checked")
}
