package backup

import (
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func document() Document {
	return Document{
		APIVersion: "rollcall.dev/v1alpha1", Kind: Kind, CreatedAt: time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC), CreatedBy: "alice", Version: "v1",
		Source: Source{Namespace: "net", UID: "u"},
		Network: Object{
			Name: "demo", Labels: map[string]string{"a": "b"},
			Spec: jsonObject{"validators": int64(5), "chain": map[string]any{"chainID": "test-1", "rpc": "http://x"}, "stake": map[string]any{"amount": "1stake"}, "token": int64(3)},
			Status: jsonObject{"token": int64(7), "height": int64(1<<53 + 1), "roster": []any{
				map[string]any{"ordinal": int64(0), "address": "AA"}, map[string]any{"ordinal": int64(4), "address": "EE"},
			}, "history": []any{operation("one", 3, "Succeeded")}, "lastOperation": operation("two", 7, "Running")},
		},
		Lock: &Lock{Token: 6, Previous: []v1alpha1.PreviousHolder{{Token: 6, Ending: "Released"}}},
	}
}

func operation(uid string, token int64, phase string) map[string]any {
	return map[string]any{"type": "scale-up", "validators": int64(5), "phase": phase, "step": "stake", "token": token, "run": map[string]any{"uid": uid}}
}

func TestADocumentComesBackAsItWas(t *testing.T) {
	t.Parallel()
	b, err := document().Marshal()
	require.NoError(t, err)
	d, err := Parse(b, "here")
	require.NoError(t, err)
	require.NotEmpty(t, d.Digest)
	want := document()
	want.Digest = d.Digest
	require.Equal(t, &want, d, "large numbers too")
	again, err := d.Marshal()
	require.NoError(t, err)
	require.Equal(t, string(b), string(again))
	require.EqualValues(t, 7, d.HighestToken(), "the highest that is known")
}

func TestADocumentThatIsNotWhatItSeemsIsRefused(t *testing.T) {
	t.Parallel()
	b, err := document().Marshal()
	require.NoError(t, err)
	good := string(b)
	cut, _, _ := strings.Cut(good, "network:")
	for name, c := range map[string]struct{ text, want string }{
		"nothing":          {"", `the document's kind is "", not Backup; specify a document created by kubectl rollcall backup or the backup-state step`},
		"no YAML":          {"{", "invalid YAML"},
		"another kind":     {strings.Replace(good, "kind: Backup", "kind: Secret", 1), `the document's kind is "Secret"`},
		"another version":  {strings.Replace(good, "rollcall.dev/v1alpha1", "rollcall.dev/v9", 1), `the document's API version is "rollcall.dev/v9", but this version of Rollcall reads rollcall.dev/v1alpha1; use the Rollcall version that wrote the backup: v1`},
		"a newer field":    {good + "future: 1\n", `unknown field "future"`},
		"an edited number": {strings.Replace(good, "validators: 5", "validators: 6", 1), "the document was modified or truncated; use another copy"},
		"cut short":        {cut, "the document was modified or truncated"},
		"no end of it":     {strings.Repeat("x", MaxSize+1), "the document exceeds the limit of 4194304 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := Parse([]byte(c.text), "here")
			require.Equal(t, fault.Config, fault.CodeOf(err))
			require.ErrorContains(t, err, "read backup here: ")
			require.ErrorContains(t, err, c.want)
		})
	}
}

func FuzzParse(f *testing.F) {
	b, err := document().Marshal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add([]byte("kind: Backup\napiVersion: rollcall.dev/v1alpha1\nnetwork: {spec: [1]}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := Parse(b, "fuzz")
		if err != nil {
			require.Equal(t, fault.Config, fault.CodeOf(err))
			return
		}
		_, err = d.Marshal()
		require.NoError(t, err, "what is read can be written")
	})
}

func TestAFieldOfANewerNetworkIsNotLostSilently(t *testing.T) {
	t.Parallel()
	d := document()
	d.Network.Status["future"] = true
	_, err := d.RestoredNetwork(nil)
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, `unknown field "future"`)
	require.ErrorContains(t, err, "use the Rollcall version that wrote the backup: v1")
}

func TestTargetInAnEmptyNamespace(t *testing.T) {
	t.Parallel()
	d := document()
	n, err := d.RestoredNetwork(nil)
	require.NoError(t, err)
	require.EqualValues(t, 5, n.Spec.Validators)
	require.Equal(t, "b", n.Labels["a"])
	require.Len(t, n.Status.Roster, 2)
	diff, err := Diff(nil, n)
	require.NoError(t, err)
	require.Contains(t, diff, "+  validators: 5")
}

func TestTargetOverWhatIsThere(t *testing.T) {
	t.Parallel()
	d := document()
	here := &v1alpha1.ValidatorNetwork{}
	here.Name, here.UID = "demo", "other"
	here.Spec.Validators, here.Spec.Token = 4, 9
	here.Spec.Chain.ChainID = "test-1"
	here.Status = v1alpha1.ValidatorNetworkStatus{
		Token: 9, Height: 2000,
		Roster:        []v1alpha1.RosterEntry{{Ordinal: 0, Address: "AA", Power: 10}, {Ordinal: 4}},
		LastOperation: &v1alpha1.Operation{Token: 9, Run: v1alpha1.RunReference{UID: "four"}},
		History:       []v1alpha1.Operation{{Token: 8, Run: v1alpha1.RunReference{UID: "three"}}, {Token: 3, Type: "scale-up", Run: v1alpha1.RunReference{UID: "one"}}},
	}
	n, err := d.RestoredNetwork(here)
	require.NoError(t, err)
	require.EqualValues(t, 5, n.Spec.Validators, "the decision is the backup's")
	require.EqualValues(t, 9, n.Spec.Token, "and the token never goes down")
	require.EqualValues(t, 2000, n.Status.Height, "facts known here are newer")
	require.Equal(t, []v1alpha1.RosterEntry{{Ordinal: 0, Address: "AA", Power: 10}, {Ordinal: 4, Address: "EE"}}, n.Status.Roster)
	var uids []string
	for _, op := range n.Status.History {
		uids = append(uids, op.Run.UID)
	}
	require.Equal(t, []string{"three", "two", "one"}, uids, "each operation once, newest first")
	require.Equal(t, v1alpha1.OperationFailed, n.Status.History[1].Phase)
	require.Contains(t, n.Status.History[1].Message, "the operation was in progress when the backup was taken")
	require.Equal(t, "four", n.Status.LastOperation.Run.UID)

	again, err := d.RestoredNetwork(n)
	require.NoError(t, err)
	diff, err := Diff(n, again)
	require.NoError(t, err)
	require.Empty(t, diff, "to restore twice is to restore once")
}

func TestABackupOfAnotherNetworkIsRefused(t *testing.T) {
	t.Parallel()
	d := document()
	here := &v1alpha1.ValidatorNetwork{}
	here.Spec.Chain.ChainID = "main-1"
	_, err := d.RestoredNetwork(here)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.ErrorContains(t, err, `the backup is of chain "test-1", but the existing network is of chain "main-1"`)
	here.Spec.Chain.ChainID = "test-1"
	here.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 0, Address: "FF"}}
	_, err = d.RestoredNetwork(here)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.ErrorContains(t, err, "validator-0 has consensus address AA in the backup, but FF in the cluster")
}

func TestKeysAreOnlyForWhoWasNamed(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	s := secretData{"validator-0-keys": {"operator.mnemonic": []byte("abandon ability able about")}}
	k, err := encrypt(s, []string{id.Recipient().String()})
	require.NoError(t, err)
	require.Equal(t, []string{"validator-0-keys"}, k.Secrets)
	d := document()
	d.Keys = k
	b, err := d.Marshal()
	require.NoError(t, err)
	require.NotContains(t, string(b), "abandon")
	read, err := Parse(b, "here")
	require.NoError(t, err)
	got, err := read.Keys.decrypt(id.String())
	require.NoError(t, err)
	require.Equal(t, s, got)

	other, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	_, err = k.decrypt(other.String())
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "use the identity of one of these recipients: "+id.Recipient().String())
	_, err = k.decrypt("AGE-SECRET-KEY-1NONSENSE")
	require.ErrorContains(t, err, "the identity is not an age key file; specify the file that age-keygen created")
	require.NotContains(t, err.Error(), "NONSENSE")
	_, err = encrypt(s, []string{"ssh-rsa x"})
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "not an age public key; create a key pair with age-keygen")
}

func TestAnX25519KeyPairWorks(t *testing.T) {
	t.Parallel()
	id, err := age.GenerateX25519Identity() //nolint:staticcheck // what age-keygen creates before 1.4
	require.NoError(t, err)
	secrets := secretData{"validator-0-keys": {"operator.mnemonic": []byte("abandon ability able about")}}
	encrypted, err := encrypt(secrets, []string{id.Recipient().String()})
	require.NoError(t, err)
	got, err := encrypted.decrypt(id.String())
	require.NoError(t, err)
	require.Equal(t, secrets, got)
}

func TestPlaces(t *testing.T) {
	t.Parallel()
	for text, ok := range map[string]bool{"-": true, "/backup/x.yaml": true, "configmap/demo": true, "configmap/": false, "": false} {
		var p Location
		require.Equal(t, ok, p.UnmarshalText([]byte(text)) == nil, text)
	}
}
