package network

import (
	"errors"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// memberAnswers are the errors of fakeMembers.
var memberAnswers = map[rune]error{
	'-': apierrors.NewNotFound(v1alpha1.NetworkResource.GroupResource(), "demo"),
	'?': fault.New(fault.Transient, "no response"),
	'F': apierrors.NewForbidden(v1alpha1.NetworkResource.GroupResource(), "demo", errors.New("RBAC")),
	'C': apierrors.NewConflict(v1alpha1.NetworkResource.GroupResource(), "demo", errors.New("modified")),
	'X': fault.New(fault.Config, "rejected"),
	'L': fault.New(fault.LockLost, "fenced"),
}

// fakeMembers returns an answer of member 0, 1, ... for each character: a copy whose UID is that small
// letter, or one of memberAnswers.
func fakeMembers(answers string) (all []replica) {
	for i, answer := range answers {
		r := replica{cluster: strconv.Itoa(i), err: memberAnswers[answer]}
		if r.err == nil {
			r.setObject(&unstructured.Unstructured{Object: document{
				"apiVersion": v1alpha1.NetworkKind.GroupVersion().String(), "kind": v1alpha1.NetworkKind.Kind,
				"metadata": document{"name": "demo", "uid": string(answer)},
				"spec":     document{"clusters": document{"names": []any{"0", "1", "2"}}},
			}}, nil)
		}
		all = append(all, r)
	}
	return all
}

func TestAReadNeedsAMajorityOfDistinctClusters(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answers string
		code    fault.Code
		says    string
	}{
		"all have a copy":                       {answers: "abc"},
		"two of three":                          {answers: "ab?"},
		"three of five":                         {answers: "a?b?c"},
		"a copy, and a member without one":      {answers: "a-?"},
		"all respond, most without a copy":      {answers: "a----"},
		"one of three":                          {"a??", fault.Transient, "when the clusters are reachable"},
		"two of four":                           {"ab??", fault.Transient, "2 of 4 member clusters did not respond, 3 are required"},
		"members without a copy count as one":   {"a--??", fault.Transient, "4 are required"},
		"a refusal that no repetition resolves": {"a?F", fault.Config, "RBAC"},
		"two contexts of one cluster":           {"aa?", fault.Config, "the members 0 and 1 are the same cluster"},
	} {
		err := Open(&kube.Clients{}, "demo").checkMajority(fakeMembers(c.answers))
		require.Equal(t, c.code, fault.CodeOf(err), "%s: %v", name, err)
		if err != nil {
			require.ErrorContains(t, err, c.says, name)
		}
	}
}

func TestAWriteNeedsTheAcknowledgmentOfAMajority(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		read, written string
		code          fault.Code
		says          string // in the error
	}{
		"all acknowledge":              {read: "abc", written: "abc"},
		"two of three":                 {read: "abc", written: "ab?"},
		"a conflict in a minority":     {read: "abc", written: "abC"},
		"one of three":                 {"abc", "a??", fault.Transient, "when the clusters are reachable"},
		"two of four":                  {"abcd", "ab??", fault.Transient, "2 of 4 member clusters were updated, 3 are required"},
		"most of those that were read": {"abc??", "ab?", fault.Transient, "cluster 4: "},
		"a rejection":                  {"abc", "a?X", fault.Config, "rejected"},
		"one cluster fences the run":   {"abc", "abL", fault.LockLost, "fenced"},
	} {
		n, err := Open(&kube.Clients{}, "demo").evaluateWriteResults(t.Context(), &mergedNetwork{replicas: fakeMembers(c.read)}, fakeMembers(c.written))
		require.Equal(t, c.code, fault.CodeOf(err), "%s: %v", name, err)
		require.Equal(t, err == nil, n != nil, name)
		if err != nil {
			require.ErrorContains(t, err, c.says, name)
		}
	}
	_, err := Open(&kube.Clients{}, "demo").evaluateWriteResults(t.Context(), &mergedNetwork{replicas: fakeMembers("abc")}, fakeMembers("a?C"))
	require.Same(t, memberAnswers['C'], err, "the caller reads again after a conflict")
}

func TestAWriteReturnsTheCopyOfTheOwnCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cluster string
		own     replica
	}{
		"the write has created it": {cluster: "1"},
		"the cluster has no name":  {own: fakeMembers("b")[0]},
	} {
		s := Open(&kube.Clients{}, "demo")
		s.cluster = c.cluster
		written := fakeMembers("abc")
		written[1].upgradedObject["metadata"] = document{"name": "demo", "uid": "b", "resourceVersion": "written"}
		n, err := s.evaluateWriteResults(t.Context(), &mergedNetwork{localReplica: c.own, replicas: fakeMembers("abc")}, written)
		require.NoError(t, err, name)
		require.Equal(t, "written", n.ResourceVersion, name)
	}
}

func TestARecordIsDurableOnceAMajorityHasIt(t *testing.T) {
	t.Parallel()
	require.True(t, (&mergedNetwork{replicas: fakeMembers("a")}).isDurable(), "a network in one cluster")
	for name, c := range map[string]struct {
		answers string
		edit    func(*mergedNetwork)
		want    bool
	}{
		"two of three":           {"ab?", func(*mergedNetwork) {}, true},
		"one of three":           {"a-?", func(*mergedNetwork) {}, false},
		"two have missed it":     {"abc", func(r *mergedNetwork) { r.newestStatusCopies = r.newestStatusCopies[:1] }, false},
		"no write has shared it": {"abc", func(r *mergedNetwork) { r.stampRevision = 0 }, false},
		"a user has edited it": {"abc", func(r *mergedNetwork) {
			r.sectionSources["clusters"].stamp.Sections = map[string]version{}
		}, false},
	} {
		r := &mergedNetwork{replicas: fakeMembers(c.answers)}
		r.clusterListSource = r.replicas[0]
		require.NoError(t, r.merge(nil), name)
		r.stampRevision = 1
		c.edit(r)
		require.Equal(t, c.want, r.isDurable(), name)
	}
}
