//go:build integration

package integration

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// vault is a world whose state is backed up and restored, with the rights that
// the component gives.
type vault struct {
	*world
	restorer string // kubeconfig
}

func newVault(t *testing.T) *vault {
	t.Helper()
	w := newWorld(t, setup{})
	w.grant(t, "components/backup")
	v := &vault{world: w, restorer: w.login(t, "rollcall-restore")}
	// Some history to lose: a roster, a wish, an ended and a dead operation.
	w.must(t, "acquire-lock", "first", map[string]string{"VALIDATORS": "4"})
	w.must(t, "load-keys", "first", map[string]string{"VALIDATORS": "4"})
	w.must(t, "release-lock", "first", nil)
	return v
}

// backup returns the document.
func (v *vault) backup(t *testing.T, env map[string]string) string {
	t.Helper()
	return v.must(t, "backup-state", "backup", env).stdout
}

func (v *vault) restore(t *testing.T, file, uid string, env map[string]string) ending {
	t.Helper()
	all := map[string]string{"BACKUP_FROM": file}
	maps.Copy(all, env)
	return v.startAs(t, v.restorer, "restore-state", uid, all).wait(t)
}

// lose deletes the network and its lock.
func (v *vault) lose(t *testing.T) {
	t.Helper()
	require.NoError(t, v.networks().Delete(t.Context(), "demo", metav1.DeleteOptions{}))
	require.NoError(t, v.Objects(v1alpha1.LockResource).Delete(t.Context(), "demo", metav1.DeleteOptions{}))
}

func save(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestABackupBringsTheStateBackIntoAnEmptyNamespace(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	before := v.network(t)
	require.Len(t, before.Status.Roster, 4)
	file := save(t, v.backup(t, nil))
	require.Equal(t, before.ResourceVersion, v.network(t).ResourceVersion, "a backup changes nothing")
	v.lose(t)

	e := v.restore(t, file, "dry", map[string]string{"DRY_RUN": "true"})
	e.is(t, 0)
	require.Contains(t, e.stdout, "ValidatorNetwork to create: demo, with 4 validators")
	_, err := v.networks().Get(t.Context(), "demo", metav1.GetOptions{})
	require.Error(t, err, "a dry run restores nothing")

	e = v.restore(t, file, "restore", nil)
	e.is(t, 0)
	after := v.network(t)
	require.Equal(t, before.Status.Roster, after.Status.Roster)
	require.Greater(t, after.Status.Token, before.Status.Token, "a run of before is fenced")
	require.Equal(t, "restore-state", after.Status.LastOperation.Type)
	require.Equal(t, v1alpha1.OperationSucceeded, after.Status.LastOperation.Phase)
	require.Equal(t, "first", after.Status.History[0].Run.UID, "what was done before is told")
	v.requireFreeLock(t)
	l, err := v.Objects(v1alpha1.LockResource).Get(t.Context(), "demo", metav1.GetOptions{})
	require.NoError(t, err)
	previous, _, err := unstructured.NestedSlice(l.Object, "status", "previous")
	require.NoError(t, err)
	require.Len(t, previous, 2, "the lock's history, and the restore")

	since := v.network(t).ResourceVersion
	e = v.restore(t, file, "again", nil)
	e.is(t, 0, "nothing to restore")
	require.Equal(t, since, v.network(t).ResourceVersion)
	v.must(t, "acquire-lock", "next", map[string]string{"VALIDATORS": "5"})
}

func TestABackupGoesOverWhatIsThereButNotOverARunningOperation(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	v.must(t, "backup-state", "backup", map[string]string{"BACKUP_TO": "configmap/rollcall-backup"})
	v.must(t, "backup-state", "backup", map[string]string{"BACKUP_TO": "configmap/rollcall-backup"}) // replaces it
	const from = "configmap/rollcall-backup"
	_, err := v.networks().Patch(t.Context(), "demo", types.MergePatchType, []byte(`{"spec":{"validators":9,"safety":{"faultBudget":0}}}`), metav1.PatchOptions{})
	require.NoError(t, err)

	v.must(t, "acquire-lock", "busy", map[string]string{"VALIDATORS": "5"})
	e := v.restore(t, from, "restore", nil)
	e.is(t, 3, "tester")
	require.EqualValues(t, 9, v.network(t).Spec.Validators)
	v.must(t, "release-lock", "busy", nil)

	e = v.restore(t, from, "restore", nil)
	e.is(t, 0)
	require.Contains(t, e.stdout, "-  validators: 9\n+  validators: 4")
	n := v.network(t)
	require.EqualValues(t, 4, n.Spec.Validators)
	require.EqualValues(t, 1, *n.Spec.Safety.FaultBudget)
	require.Equal(t, "busy", n.Status.History[0].Run.UID, "what came after the backup did happen")

	_, err = v.Admin().CoreV1().ConfigMaps(v.NS).Patch(t.Context(), "rollcall-backup", types.MergePatchType, []byte(`{"metadata":{"labels":null}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	e = v.run(t, "backup-state", "backup", map[string]string{"BACKUP_TO": from})
	e.is(t, 2, "exists and is not a backup; choose another name")
}

func TestKeysComeBackOnlyWhereTheyAreMissing(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	id, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	identity := save(t, id.String())
	v.secrets = append(v.secrets, id.String())
	text := v.backup(t, map[string]string{"BACKUP_RECIPIENTS": id.Recipient().String()})
	require.Contains(t, text, "BEGIN AGE ENCRYPTED FILE")
	file := save(t, text)
	api := v.Admin().CoreV1().Secrets(v.NS)
	old, err := api.Get(t.Context(), "validator-1-keys", metav1.GetOptions{})
	require.NoError(t, err)
	require.NoError(t, api.Delete(t.Context(), "validator-1-keys", metav1.DeleteOptions{}))

	e := v.restore(t, file, "no keys", nil)
	e.is(t, 0)
	require.Contains(t, e.message.Message, "nothing to restore", "keys only when asked for")
	e = v.restore(t, file, "keys", map[string]string{"IDENTITY_FILE": identity})
	e.is(t, 0)
	require.Contains(t, e.stdout, "Secrets to create: validator-1-keys")
	back, err := api.Get(t.Context(), "validator-1-keys", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, old.Data, back.Data)

	back.Data = newKeys(t)
	_, err = api.Update(t.Context(), back, metav1.UpdateOptions{})
	require.NoError(t, err)
	e = v.restore(t, file, "other", map[string]string{"IDENTITY_FILE": identity})
	e.is(t, 5, "validator-1-keys in namespace "+v.NS+" differ from the backup, and keys are never overwritten")
	now, err := api.Get(t.Context(), "validator-1-keys", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, back.Data, now.Data)
}

func TestABackupHasTheCandidatesAndTheGenesis(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	id, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	secrets, configMaps := v.Admin().CoreV1().Secrets(v.NS), v.Admin().CoreV1().ConfigMaps(v.NS)
	candidate, err := secrets.Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "validator-12-keys"}, Data: newKeys(t)}, metav1.CreateOptions{})
	require.NoError(t, err)
	genesis, err := configMaps.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "chain-genesis"}, Data: map[string]string{
		"genesis.json": `{"chain_id": "test-1"}`, "network.json": `{"chainID": "test-1", "nodes": [{"name": "validator-12"}]}`,
	}}, metav1.CreateOptions{})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "backup.yaml")
	withKeys := map[string]string{"BACKUP_TO": file, "BACKUP_RECIPIENTS": id.Recipient().String()}
	v.must(t, "backup-state", "complete", withKeys)

	t.Run("a backup without keys does not replace it", func(t *testing.T) {
		v.run(t, "backup-state", "unconfirmed", nil).is(t, 5, "would omit keys", "ROLLCALL_BACKUP_RECIPIENTS", "ROLLCALL_BACKUP_WITHOUT_KEYS=true")
		v.run(t, "backup-state", "keyless", map[string]string{"BACKUP_TO": file, "BACKUP_WITHOUT_KEYS": "true"}).is(t, 5, "specify a recipient")
	})
	require.NoError(t, secrets.Delete(t.Context(), candidate.Name, metav1.DeleteOptions{}))
	t.Run("a missing key is a failure", func(t *testing.T) {
		v.run(t, "backup-state", "lossy", withKeys).is(t, 5, "only that backup has the consensus key of validator-12")
		withKeys["BACKUP_TO"] = file + ".new"
		v.run(t, "backup-state", "incomplete", withKeys).is(t, 2, "no consensus key of validator-12")
		require.FileExists(t, file+".new", "the other keys are saved")
	})

	require.NoError(t, configMaps.Delete(t.Context(), genesis.Name, metav1.DeleteOptions{}))
	v.restore(t, file, "restore", map[string]string{"IDENTITY_FILE": save(t, id.String())}).is(t, 0, "1 Secrets created")
	restoredKeys, err := secrets.Get(t.Context(), candidate.Name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, candidate.Data, restoredKeys.Data)
	restored, err := configMaps.Get(t.Context(), genesis.Name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, genesis.Data, restored.Data)

	require.NoError(t, configMaps.Delete(t.Context(), genesis.Name, metav1.DeleteOptions{}))
	_, err = configMaps.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: genesis.Name}, Data: map[string]string{"genesis.json": "{}"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	v.restore(t, file, "other", nil).is(t, 5, "has another genesis than the backup")
}

func TestABackupThatDoesntFitChangesNothing(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	text := v.backup(t, nil)
	before := v.network(t).ResourceVersion
	for name, c := range map[string]struct {
		text string
		env  map[string]string
		code int
		want string
	}{
		"edited":          {strings.Replace(text, "validators: 4", "validators: 7", 1), nil, 2, "was modified or truncated"},
		"another network": {text, map[string]string{"NETWORK": "other"}, 2, "the backup is of network demo"},
		"no keys in it":   {text, map[string]string{"IDENTITY_FILE": "/nowhere"}, 2, "the backup contains no keys"},
	} {
		e := v.restore(t, save(t, c.text), "restore", c.env)
		require.Equal(t, c.code, e.code, "%s:\n%s", name, e.log)
		require.Contains(t, e.message.Message, c.want, name)
	}
	other := newWorld(t, setup{chainID: "other-1"})
	other.grant(t, "components/backup")
	o := &vault{world: other, restorer: other.login(t, "rollcall-restore")}
	e := o.restore(t, save(t, text), "restore", nil)
	e.is(t, 5, `the backup is of chain "test-1", but the existing network is of chain "other-1"`)
	require.Equal(t, before, v.network(t).ResourceVersion)
	_, held := v.lockHolder(t)
	require.True(t, held)
	v.requireFreeLock(t)
}

// A restore that is killed at any write leaves what the next one completes.
func TestARestoreThatIsKilledIsCompletedByTheNext(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	want := v.network(t).Status.Roster
	file := save(t, v.backup(t, nil))
	// The kill comes once the first of these is there: the lock, the network
	// without a status, the network with one.
	for i, reached := range []func(context.Context) bool{
		func(ctx context.Context) bool {
			_, err := v.Objects(v1alpha1.LockResource).Get(ctx, "demo", metav1.GetOptions{})
			return err == nil
		},
		func(ctx context.Context) bool {
			_, err := v.networks().Get(ctx, "demo", metav1.GetOptions{})
			return err == nil
		},
		func(ctx context.Context) bool {
			u, err := v.networks().Get(ctx, "demo", metav1.GetOptions{})
			if err != nil {
				return false
			}
			_, has, _ := unstructured.NestedSlice(u.Object, "status", "roster")
			return has
		},
	} {
		killed := false
		for try := 0; !killed; try++ { // it may end before the kill
			require.Less(t, try, 10, "it always ended before it could be killed")
			v.lose(t)
			p := v.startAs(t, v.restorer, "restore-state", fmt.Sprintf("killed-%d-%d", i, try), map[string]string{"BACKUP_FROM": file, "RUN_KIND": "Job", "RUN_NAME": "gone"})
			require.Eventually(t, func() bool { return reached(t.Context()) }, stepLimit, timeStep)
			_ = p.cmd.Process.Kill()
			<-p.done
			killed = !p.cmd.ProcessState.Exited()
		}
		e := v.restore(t, file, fmt.Sprintf("next-%d", i), map[string]string{"LOCK_WAIT": "10s"})
		e.is(t, 0)
		require.Equal(t, want, v.network(t).Status.Roster, "killed at %d", i)
		// Killed after its last write it has nothing left to restore, but the lock.
		v.must(t, "acquire-lock", fmt.Sprintf("after-%d", i), map[string]string{"VALIDATORS": "4"})
		v.must(t, "release-lock", fmt.Sprintf("after-%d", i), nil)
	}
}

func TestARestoreDoesNotRecreateAKeyThatWasHandedOver(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	id, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	withKeys := map[string]string{"IDENTITY_FILE": save(t, id.String())}
	file := save(t, v.backup(t, map[string]string{"BACKUP_RECIPIENTS": id.Recipient().String()}))
	handedOver := `[{"op":"add","path":"/status/roster/2/state","value":"Elsewhere"},{"op":"add","path":"/status/roster/2/remoteSigner","value":true}]`
	_, err = v.networks().Patch(t.Context(), "demo", types.JSONPatchType, []byte(handedOver), metav1.PatchOptions{}, "status")
	require.NoError(t, err)
	api := v.Admin().CoreV1().Secrets(v.NS)
	old, err := api.Get(t.Context(), "validator-2-keys", metav1.GetOptions{})
	require.NoError(t, err)
	v.leavePublicHalf(t, 2)
	v.restore(t, file, "prepared", withKeys).is(t, 0, "nothing to restore")

	require.NoError(t, api.Delete(t.Context(), old.Name, metav1.DeleteOptions{}))
	e := v.restore(t, file, "deleted", withKeys)
	e.is(t, 0)
	require.Contains(t, e.stdout, "Secret validator-2-keys is created without the private consensus key of validator-2: the key was handed over to another network")
	restored, err := api.Get(t.Context(), old.Name, metav1.GetOptions{})
	require.NoError(t, err)
	require.NotContains(t, restored.Data, keyEntry)
	require.JSONEq(t, string(publicHalf(t, old.Data[keyEntry])), string(restored.Data[publicEntry]))
	require.EqualValues(t, "Elsewhere", v.network(t).Status.Roster[2].State)
}
