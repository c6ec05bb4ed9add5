//go:build integration

package manifests

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/observe"
)

func TestTheGitOpsGuardDeniesOnlyAToolsHarmfulChanges(t *testing.T) {
	t.Parallel()
	s := kubetest.NewSite(t)
	applyPolicy(t, s, "gitops-guard")
	const template = `{"spec":{"template":{"spec":{"containers":[{"name":"node","image":"chain:v1"}]}}}}`
	sets := 0
	try := func(mark, change string, o metav1.PatchOptions) error {
		sets++
		name := fmt.Sprint("set-", sets)
		s.CreateStatefulSet(t, name, 2, map[string]string{"app": name})
		require.NoError(t, patch(t, s.Admin(), s.NS, name, `{"metadata":{"annotations":{"rollcall.dev/token":"1","rollcall.dev/`+mark+`}}}`))
		_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), name, types.MergePatchType, []byte(change), o)
		return err
	}
	tool := metav1.PatchOptions{FieldManager: "helm-controller"}
	observe.Until(t, time.Minute, 500*time.Millisecond, "the policy to take effect", func(context.Context) error {
		if try(`hold":"true"`, template, tool) == nil {
			return errors.New("the change was accepted")
		}
		return nil
	})
	for _, c := range []struct{ mark, change, denial string }{
		{`hold":"true"`, template, "is replacing a pod"},
		{`on-delete":"restart"`, template, "is replacing a pod"},
		{`on-delete":"pinned"`, template, ""},
		{`outdated-images":"chain:v0,chain:v1"`, template, "predates the last upgrade"},
		{`outdated-images":"chain:v10"`, template, ""},
		{`scaled-by":"my-chain"`, `{"spec":{"replicas":null}}`, "commit 2 replicas, or lower spec.validators of ValidatorNetwork my-chain"},
		{`scaled-by":"my-chain"`, `{"spec":{"replicas":3}}`, ""},
		{`replicas":"2"`, `{"spec":{"replicas":1}}`, ""},
		{`replicas":"2"`, `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`, "spec.updateStrategy.type"},
	} {
		if err := try(c.mark, c.change, tool); c.denial == "" {
			require.NoError(t, err, c.mark)
		} else {
			require.ErrorContains(t, err, c.denial, c.mark)
		}
	}
	require.NoError(t, try(`hold":"true"`, template, metav1.PatchOptions{FieldManager: "kubectl-patch"}))

	// The marks outlive a deleted network, and then only the command in the denial removes them.
	const fewer = `{"spec":{"replicas":1}}`
	for _, mark := range []string{`scaled-by":"deleted"`, `hold":"true","rollcall.dev/scaled-by":"deleted"`, `on-delete":"restart"`} {
		name := followAnnotateCommand(t, s, try(mark, fewer, tool))
		_, err := s.Admin().AppsV1().StatefulSets(s.NS).Patch(t.Context(), name, types.MergePatchType, []byte(fewer), tool)
		require.NoError(t, err, mark)
	}

	tool.DryRun = []string{metav1.DryRunAll}
	require.NoError(t, try(`hold":"true"`, template, tool))
}

// followAnnotateCommand removes the annotations that the kubectl command in a denial removes, and returns the StatefulSet's name.
func followAnnotateCommand(t *testing.T, s kubetest.Site, denial error) string {
	t.Helper()
	require.Error(t, denial)
	command := regexp.MustCompile(`kubectl -n (\S+) annotate statefulset (\S+)((?: \S+-)+)$`).FindStringSubmatch(denial.Error())
	require.NotNil(t, command, "no command in: %s", denial)
	namespace, name := command[1], command[2]
	for removal := range strings.FieldsSeq(command[3]) {
		body := fmt.Sprintf(`{"metadata":{"annotations":{%q:null}}}`, strings.TrimSuffix(removal, "-"))
		require.NoError(t, patch(t, s.Admin(), namespace, name, body))
	}
	return name
}
