//go:build integration

package network_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// site is a namespace with one ValidatorNetwork named demo.
type site struct{ kubetest.Site }

func newSite(t *testing.T) site {
	t.Helper()
	s := site{kubetest.NewSite(t)}
	s.create(t, "demo")
	return s
}

func (s site) objects() dynamic.ResourceInterface {
	return s.Objects(v1alpha1.NetworkResource)
}

func (s site) create(t *testing.T, name string) {
	t.Helper()
	s.CreateNetwork(t, name, map[string]any{
		"validators": int64(4), "stake": map[string]any{"amount": "1stake"},
		"chain":  map[string]any{"chainID": "test-1", "rpc": "http://{pod}"},
		"safety": map[string]any{"maxValidators": int64(1000)},
	})
}

// store is one writer's; agent tells its requests apart in the audit log.
func (s site) store(t *testing.T, agent string, edit ...func(*rest.Config)) *network.Store {
	t.Helper()
	st, err := network.Find(t.Context(), s.Clients(t, agent, edit...), "demo")
	require.NoError(t, err)
	return st
}

func (s site) get(t *testing.T) *v1alpha1.ValidatorNetwork {
	t.Helper()
	n, err := s.store(t, "onlooker").Get(t.Context())
	require.NoError(t, err)
	return n
}

func TestFindTheOnlyNetworkOfANamespace(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c := s.Clients(t, "finder")
	st, err := network.Find(t.Context(), c, "")
	require.NoError(t, err)
	require.Equal(t, "demo", st.Name())

	s.create(t, "other")
	_, err = network.Find(t.Context(), c, "")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "has several ValidatorNetworks: demo, other; set ROLLCALL_NETWORK")

	c.Namespace = s.NewNamespace(t, nil)
	_, err = network.Find(t.Context(), c, "")
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "there is no ValidatorNetwork in namespace "+c.Namespace)
	st, err = network.Find(t.Context(), c, "nowhere")
	require.NoError(t, err, "a given name is believed")
	_, err = st.Get(t.Context())
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "ValidatorNetwork "+c.Namespace+"/nowhere does not exist; check ROLLCALL_NETWORK")
}

func TestTwoWritersUnderConflictBothLand(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const writers, writes = 2, 6
	var wg sync.WaitGroup
	errs := make(chan error, writers*writes)
	for w := range writers {
		st := s.store(t, fmt.Sprintf("writer-%d-%s", w, s.NS))
		wg.Go(func() {
			for i := range writes {
				_, err := st.UpdateStatus(t.Context(), 7, func(n *v1alpha1.ValidatorNetwork) bool {
					e := network.EnsureRosterEntry(n, w*writes+i)
					e.Address = fmt.Sprintf("ADDR%d", e.Ordinal)
					return true
				})
				errs <- err
			}
		})
	}
	wg.Wait()
	close(errs)
	for err := range errs {
		require.NoError(t, err)
	}
	n := s.get(t)
	require.Len(t, n.Status.Roster, writers*writes, "no write undid another")
	for i, e := range n.Status.Roster {
		require.EqualValues(t, i, e.Ordinal)
		require.Equal(t, fmt.Sprintf("ADDR%d", i), e.Address)
	}
	require.EqualValues(t, 7, n.Status.Token)
}

func TestAConflictIsReadAgainAndRetried(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	other := s.store(t, "other")
	late := s.store(t, "late", kubetest.Before(http.MethodPatch, sync.OnceFunc(func() {
		_, err := other.SetMembership(context.WithoutCancel(t.Context()), 7, firstMembers(9))
		require.NoError(t, err)
	})))
	calls := 0
	n, err := late.UpdateStatus(t.Context(), 7, func(n *v1alpha1.ValidatorNetwork) bool {
		calls++
		n.Status.Height = int64(n.Spec.Validators)
		return true
	})
	require.NoError(t, err)
	require.Equal(t, 2, calls, "the change is made again on what is there now")
	require.EqualValues(t, 9, n.Status.Height)
	require.EqualValues(t, 9, n.Spec.Validators)
}

func TestAFencedWriterIsToldThatItLostTheLock(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	change := func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height++; return true }
	newer, older := s.store(t, "newer"), s.store(t, "older")
	_, err := newer.UpdateStatus(t.Context(), 8, change)
	require.NoError(t, err)
	for what, write := range map[string]func() error{
		"status": func() error { _, err := older.UpdateStatus(t.Context(), 7, change); return err },
		"wish":   func() error { _, err := older.SetMembership(t.Context(), 7, firstMembers(5)); return err },
	} {
		err := write()
		require.Equal(t, fault.LockLost, fault.CodeOf(err), "%s: %v", what, err)
		require.ErrorContains(t, err, "a newer run with token 8 has written it; this run has token 7")
	}
	require.EqualValues(t, 1, s.get(t).Status.Height)
	token, err := older.HighestToken(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 8, token)
}

func TestAWriterThatIsFencedBetweenReadAndWriteIsStopped(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	newer := s.store(t, "newer")
	late := s.store(t, "late", kubetest.Before(http.MethodPatch, sync.OnceFunc(func() {
		_, err := newer.UpdateStatus(context.WithoutCancel(t.Context()), 8, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height = 100; return true })
		require.NoError(t, err)
	})))
	_, err := late.UpdateStatus(t.Context(), 7, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height = 1; return true })
	require.Equal(t, fault.LockLost, fault.CodeOf(err), "%v", err)
	require.EqualValues(t, 100, s.get(t).Status.Height)
}

// The API server's own fence is what a client without the check runs into.
func TestTheServersFenceMeansALostLock(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	_, err := s.store(t, "newer").UpdateStatus(t.Context(), 8, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height = 1; return true })
	require.NoError(t, err)
	blind := s.store(t, "blind", func(c *rest.Config) {
		c.Wrap(func(next http.RoundTripper) http.RoundTripper { return forgetful{next} })
	})
	_, err = blind.UpdateStatus(t.Context(), 7, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height = 2; return true })
	require.Equal(t, fault.LockLost, fault.CodeOf(err), "%v", err)
	require.ErrorContains(t, err, "refused by the API server")
}

// forgetful hides tokens in what it reads.
type forgetful struct{ next http.RoundTripper }

func (f forgetful) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := f.next.RoundTrip(r)
	if err != nil || r.Method != http.MethodGet {
		return resp, err
	}
	var o map[string]any
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&o); err != nil {
		return nil, err
	}
	unstructured.RemoveNestedField(o, "status", "token")
	b, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	resp.Body, resp.ContentLength = readCloser{strings.NewReader(string(b))}, int64(len(b))
	resp.Header.Del("Content-Length")
	return resp, nil
}

type readCloser struct{ *strings.Reader }

func (readCloser) Close() error { return nil }

// fleet is a network of 1,000 validators that are proven in consensus, all
// fields as long as they get, with a full history of failures.
func fleet(n *v1alpha1.ValidatorNetwork) {
	n.Status.Roster = nil
	for o := range 1000 {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{
			Ordinal: int32(o), Address: fmt.Sprintf("%040X", o), Operator: fmt.Sprintf("cosmosvaloper1%038d", o), State: "Bonded",
			Signing: true, Power: 1_000_000, JoinedHeight: 123_456_789,
		})
	}
	for len(n.Status.History) < 20 {
		n.Status.History = append(n.Status.History, v1alpha1.Operation{
			Type: "scale-up", Run: v1alpha1.RunReference{UID: fmt.Sprintf("%036d", len(n.Status.History))}, Message: strings.Repeat("x", 1024),
		})
	}
}

func TestAThousandValidatorsStaySmallAndCheap(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	agent := "saver-" + s.NS
	st := s.store(t, agent)
	since := time.Now()
	_, err := st.UpdateStatus(t.Context(), 1, func(n *v1alpha1.ValidatorNetwork) bool { fleet(n); return true })
	require.NoError(t, err)
	_, err = st.UpdateStatus(t.Context(), 1, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height++; return true })
	require.NoError(t, err)
	_, err = st.UpdateStatus(t.Context(), 1, func(*v1alpha1.ValidatorNetwork) bool { return false })
	require.NoError(t, err)

	var verbs []string
	for _, r := range s.Requests(t, since, func(e kubetest.AuditEvent) bool { return e.UserAgent == agent }) {
		verbs = append(verbs, r.Verb)
	}
	require.Equal(t, []string{"get", "patch", "get", "patch", "get"}, verbs, "two requests a save, one when there is nothing to save")

	u, err := s.objects().Get(t.Context(), "demo", metav1.GetOptions{})
	require.NoError(t, err)
	raw, err := json.Marshal(u.Object)
	require.NoError(t, err)
	require.Less(t, len(raw), 256<<10, "who wrote which field included")
	t.Logf("%d bytes", len(raw))
}

func TestEventsAreValidAndAboutTheNetwork(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	st := s.store(t, "teller")
	n, err := st.UpdateStatus(t.Context(), 1, func(n *v1alpha1.ValidatorNetwork) bool {
		network.BeginOperation(n, v1alpha1.Operation{Type: "scale-up", Run: v1alpha1.RunReference{UID: "u", Name: strings.Repeat("x", 253)}}, time.Now())
		return true
	})
	require.NoError(t, err)
	require.NoError(t, st.RecordEvent(t.Context(), n, network.EventNormal, "Staked", "stake", "validator-4 staked"))
	long := strings.Repeat("€", 2000)
	require.NoError(t, st.RecordEvent(t.Context(), n, network.EventWarning, "Refused", "plan", long))
	n.Status.LastOperation = nil
	require.NoError(t, st.RecordEvent(t.Context(), n, network.EventNormal, "Verified", "verify-consensus", "no run"))

	l, err := s.Clients(t, "onlooker").Kube.EventsV1().Events(s.NS).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	byReason := map[string]eventsv1.Event{}
	for _, e := range l.Items {
		byReason[e.Reason] = e
		require.Equal(t, "ValidatorNetwork", e.Regarding.Kind)
		require.Equal(t, "demo", e.Regarding.Name)
		require.Equal(t, n.UID, e.Regarding.UID)
		require.Equal(t, "rollcall.dev/rollcall", e.ReportingController)
	}
	require.Len(t, byReason, 3)
	require.Equal(t, "validator-4 staked", byReason["Staked"].Note)
	require.Equal(t, "stake", byReason["Staked"].Action)
	require.Equal(t, "Warning", byReason["Refused"].Type)
	require.LessOrEqual(t, len(byReason["Refused"].Note), 1024)
	require.Regexp(t, `^€+ \.\.\. €+$`, byReason["Refused"].Note)
}

// otherVersion is a site whose API server knows a string field more per path.
func otherVersion(t *testing.T, fields map[string]string) site {
	t.Helper()
	s := site{kubetest.NewSite(t, kubetest.Dedicated())}
	var patch []map[string]any
	for path, field := range fields {
		patch = append(patch, map[string]any{"op": "add", "value": map[string]any{"type": "string"},
			"path": "/spec/versions/0/schema/openAPIV3Schema/properties/" + path + "/properties/" + field})
	}
	b, err := json.Marshal(patch)
	require.NoError(t, err)
	_, err = dynamic.NewForConfigOrDie(s.Config()).
		Resource(schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}).
		Patch(t.Context(), "validatornetworks.rollcall.dev", types.JSONPatchType, b, metav1.PatchOptions{})
	require.NoError(t, err)
	s.create(t, "demo")
	return s
}

// seed patches the network until the API server, which serves a schema a
// moment after it accepts it, keeps the status' field.
func (s site) seed(t *testing.T, patch, field string) {
	t.Helper()
	require.Eventually(t, func() bool {
		u, err := s.objects().Patch(t.Context(), "demo", types.MergePatchType, []byte(patch), metav1.PatchOptions{}, "status")
		if err != nil {
			return false
		}
		got, _, _ := unstructured.NestedString(u.Object, "status", field)
		return got != ""
	}, 30*time.Second, 100*time.Millisecond)
	// Only now the spec, or the old schema might drop its field.
	_, err := s.objects().Patch(t.Context(), "demo", types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	require.NoError(t, err)
}

// An older Rollcall stored the network in another form; here two
// fields had other names and places.
func TestAnObjectOfAnOlderSchemaIsReadAndUpgradedAtTheNextWrite(t *testing.T) {
	t.Parallel()
	s := otherVersion(t, map[string]string{"spec": "stakeAmount", "status": "holder"})
	s.seed(t, `{"spec":{"stakeAmount":"7stake"},"status":{"holder":"alice","token":3}}`, "holder")
	st := s.store(t, "newer version")
	st.WithUpgrades(func(o map[string]any) (changed bool) {
		if v, ok, _ := unstructured.NestedString(o, "spec", "stakeAmount"); ok {
			unstructured.RemoveNestedField(o, "spec", "stakeAmount")
			changed = unstructured.SetNestedField(o, v, "spec", "stake", "amount") == nil
		}
		if v, ok, _ := unstructured.NestedString(o, "status", "holder"); ok {
			unstructured.RemoveNestedField(o, "status", "holder")
			changed = unstructured.SetNestedField(o, v, "status", "lockHolder") == nil
		}
		return changed
	})
	stored := func() map[string]any {
		u, err := s.objects().Get(t.Context(), "demo", metav1.GetOptions{})
		require.NoError(t, err)
		return u.Object
	}
	n, err := st.Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "7stake", n.Spec.Stake.Amount)
	require.Equal(t, "alice", n.Status.LockHolder)
	require.Equal(t, "1stake", stored()["spec"].(map[string]any)["stake"].(map[string]any)["amount"], "reading writes nothing")

	n, err = st.UpdateStatus(t.Context(), 4, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height = 9; return true })
	require.NoError(t, err)
	require.EqualValues(t, 9, n.Status.Height)
	spec, status := stored()["spec"].(map[string]any), stored()["status"].(map[string]any)
	require.Equal(t, "7stake", spec["stake"].(map[string]any)["amount"])
	require.NotContains(t, spec, "stakeAmount")
	require.Equal(t, "alice", status["lockHolder"])
	require.NotContains(t, status, "holder")
	require.EqualValues(t, 9, status["height"])
}

// A newer Rollcall's definition has more fields; this version must not drop them.
func TestFieldsOfNewerVersionsSurvive(t *testing.T) {
	t.Parallel()
	s := otherVersion(t, map[string]string{"spec": "future", "status": "future", "status/properties/roster/items": "future"})
	s.seed(t, `{"spec":{"future":"s"},"status":{"future":"t","token":3,"roster":[{"ordinal":0,"address":"A","future":"r"}]}}`, "future")

	st := s.store(t, "older version")
	_, err := st.SetMembership(t.Context(), 4, firstMembers(5))
	require.NoError(t, err)
	_, err = st.UpdateStatus(t.Context(), 4, func(n *v1alpha1.ValidatorNetwork) bool {
		network.EnsureRosterEntry(n, 0).Power = 7
		network.EnsureRosterEntry(n, 1).Address = "B"
		return true
	})
	require.NoError(t, err)
	u, err := s.objects().Get(t.Context(), "demo", metav1.GetOptions{})
	require.NoError(t, err)
	for want, path := range map[string][]string{"s": {"spec", "future"}, "t": {"status", "future"}} {
		got, _, err := unstructured.NestedString(u.Object, path...)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	roster, _, err := unstructured.NestedSlice(u.Object, "status", "roster")
	require.NoError(t, err)
	require.Equal(t, []any{
		map[string]any{"ordinal": int64(0), "address": "A", "state": nil, "power": int64(7), "future": "r"},
		map[string]any{"ordinal": int64(1), "address": "B", "state": "Unknown"},
	}, withNil(roster, "state"))
}

// withNil gives the first entry an explicit nil where it has nothing.
func withNil(list []any, key string) []any {
	if e := list[0].(map[string]any); e[key] == nil {
		e[key] = nil
	}
	return list
}

func TestAMissingRightIsNamed(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	st := s.store(t, "nobody", func(c *rest.Config) {
		c.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:" + s.NS + ":nobody"}
	})
	_, err := st.Get(t.Context())
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.True(t, apierrors.IsForbidden(err))
	require.ErrorContains(t, err, "get validatornetworks.rollcall.dev "+s.NS+"/demo")
	require.ErrorContains(t, err, "grant this service account permission to get validatornetworks.rollcall.dev in namespace "+s.NS)
}
