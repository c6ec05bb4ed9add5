package inspector

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

var lastBlock = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// volumeWith returns a directory with these files. A file below "old" is from the day before, and a content "-> x" is a symbolic link.
func volumeWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		path, writtenAt := filepath.Join(dir, name), lastBlock
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		if target, isLink := strings.CutPrefix(content, "-> "); isLink {
			require.NoError(t, os.Symlink(target, path))
			continue
		}
		if strings.HasPrefix(name, "old/") {
			writtenAt = lastBlock.AddDate(0, 0, -1)
		}
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		require.NoError(t, os.Chtimes(path, writtenAt, writtenAt))
	}
	return dir
}

func TestWhatTheVolumesMustHave(t *testing.T) {
	t.Parallel()
	const blocks, state = "data/blockstore.db/7.log", "data/priv_validator_state.json"
	const at0, at99, at100 = `{"height":"0"}`, `{"height":"99"}`, `{"height":"100"}`
	follower := Request{Kind: Persistent, WrittenSince: lastBlock}
	validator, crashing := Request{Kind: Persistent, WrittenSince: lastBlock, SignedHeight: new(int64(100))}, Request{Kind: Scratch}
	elsewhere := volumeWith(t, map[string]string{blocks: "", state: at100})
	for name, c := range map[string]struct {
		request Request
		files   map[string]string
		problem string
	}{
		"the home":                    {validator, map[string]string{blocks: "", state: at100}, ""},
		"a deep home beside a copy":   {validator, map[string]string{"a/.b/" + blocks: "", "a/.b/" + state: at100, "old/" + blocks: "", "old/" + state: at99}, ""},
		"a node that does not sign":   {follower, map[string]string{blocks: ""}, ""},
		"only archives":               {follower, map[string]string{"snapshots/1.tar": ""}, "no persistent volume has a blockstore.db"},
		"only an older copy":          {follower, map[string]string{"old/" + blocks: ""}, "last written at 2025-12-31T12:00:00Z"},
		"a recent copy":               {validator, map[string]string{blocks: "", state: at99}, "ends at height 99"},
		"the state is elsewhere":      {validator, map[string]string{blocks: ""}, "no persistent volume has a priv_validator_state.json"},
		"a link out of the volume":    {validator, map[string]string{"data": "-> " + elsewhere + "/data"}, "no persistent volume has a blockstore.db"},
		"a link to the state":         {validator, map[string]string{blocks: "", state: "-> " + elsewhere + "/" + state}, "has a priv_validator_state.json"},
		"a link to the blocks":        {follower, map[string]string{"data/blockstore.db": "-> " + elsewhere + "/data/blockstore.db"}, "has a blockstore.db"},
		"an emptyDir with settings":   {crashing, map[string]string{"config/app.toml": "", state: at0}, ""},
		"an emptyDir with the blocks": {crashing, map[string]string{"old/" + blocks: ""}, "blockstore.db is on a volume that is deleted"},
		"an emptyDir with the state":  {crashing, map[string]string{state: at99}, "priv_validator_state.json is on a volume that is deleted"},
	} {
		problem := Search(c.request, []string{t.TempDir(), volumeWith(t, c.files)}).Problem
		require.Contains(t, problem, c.problem, name)
		require.Equal(t, c.problem == "", problem == "", "%s: %s", name, problem)
	}
}

func TestAnUnreadableVolumeIsNoEvidence(t *testing.T) {
	t.Parallel()
	notADirectory := filepath.Join(volumeWith(t, map[string]string{"file": ""}), "file")
	for _, kind := range []Kind{Persistent, Scratch} {
		require.Contains(t, Search(Request{Kind: kind}, []string{notADirectory}).Problem, "not a directory", kind)
	}
}

// inspected returns a pod whose inspections have ended at lastBlock with these messages.
func inspected(messages ...string) *corev1.Pod {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node"}}}}
	for _, message := range messages {
		container := Container(pod, "rollcall", Request{Kind: Persistent}, nil)
		exit := &corev1.ContainerStateTerminated{Message: message, FinishedAt: metav1.NewTime(lastBlock)}
		pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, container)
		pod.Status.EphemeralContainerStatuses = append(pod.Status.EphemeralContainerStatuses,
			corev1.ContainerStatus{Name: container.Name, State: corev1.ContainerState{Terminated: exit}})
	}
	return pod
}

func TestAFailedInspectionIsRepeatedLessAndLessOften(t *testing.T) {
	t.Parallel()
	const failed, denied = `{"problem":"none"}`, `{"problem":"denied","owner":1025}`
	for name, c := range map[string]struct {
		messages []string
		pause    time.Duration
	}{
		"no inspection":          {},
		"a failure":              {[]string{failed}, time.Minute},
		"no result":              {[]string{""}, time.Minute},
		"three failures":         {[]string{failed, failed, failed}, 4 * time.Minute},
		"files of another user":  {[]string{denied}, 0},
		"files of a second user": {[]string{denied, denied}, 2 * time.Minute},
	} {
		history := HistoryOf(inspected(c.messages...), Persistent)
		require.False(t, history.Passed(), name)
		require.True(t, history.IsDue(lastBlock.Add(c.pause)), name)
		require.Equal(t, c.pause == 0, history.IsDue(lastBlock.Add(c.pause-time.Second)), name)
	}
	pod := inspected(failed, "{}")
	require.True(t, HistoryOf(pod, Persistent).Passed())
	require.False(t, HistoryOf(pod, Scratch).Passed(), "the answer to another question")
	require.Equal(t, new(int64(1025)), Container(inspected(denied), "rollcall", Request{Kind: Persistent}, nil).SecurityContext.RunAsUser)
}

func TestAnInspectionSeesOnlyTheNodesDirectoryOfASharedVolume(t *testing.T) {
	t.Parallel()
	pod := &corev1.Pod{}
	require.NoError(t, yaml.UnmarshalStrict([]byte(`{securityContext: {runAsUser: 7}, containers: [{name: node,
    env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}, {name: PASSWORD, value: secret}],
    volumeMounts: [{name: all, mountPath: /a, subPathExpr: $(POD)/data}, {name: all, mountPath: /b, subPath: config}]}]}`), &pod.Spec))
	node := pod.Spec.Containers[0]
	container := Container(pod, "rollcall", Request{Kind: Persistent}, node.VolumeMounts)
	require.Equal(t, []corev1.VolumeMount{{Name: "all", MountPath: "/volumes/all", ReadOnly: true}}, container.VolumeMounts)
	require.Equal(t, []string{"/volumes/all/$(POD)/data", "/volumes/all/config"}, container.Args)
	require.Equal(t, node.Env[:1], container.Env)
	require.Equal(t, new(int64(7)), container.SecurityContext.RunAsUser)
}
