//go:build e2e

package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

// recoverySmallMiB is the size of a volume that a test can fill.
const recoverySmallMiB = 64

// recoveryShell runs a script in the directory of a validator's volume.
func recoveryShell(t *testing.T, n *network, ordinal int, script string) string {
	t.Helper()
	return execute(t, "", "cluster", clusterArgs("exec", "--", "sh", "-ec", `cd "$0"; `+script, n.hostPath(t, "data-"+n.podName(ordinal)))...)
}

// recoverySmallVolume creates a validator's claim on a file system of its own, because the
// cluster's volumes are directories without a size limit.
func recoverySmallVolume(t *testing.T, n *network, ordinal int) {
	t.Helper()
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data-" + n.podName(ordinal)}}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(recoverySmallMiB<<20, resource.BinarySI)}
	_, err := n.kube.CoreV1().PersistentVolumeClaims(n.namespace).Create(t.Context(), claim, metav1.CreateOptions{})
	require.NoError(t, err)
	path := n.hostPath(t, claim.Name)
	execute(t, "", "cluster", clusterArgs("exec", "--", "mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm,mode=0777", recoverySmallMiB), "tmpfs", path)...)
	t.Cleanup(func() { execute(t, "", "cluster", clusterArgs("exec", "--", "umount", "--lazy", path)...) })
}

// recoveryTruncate cuts every file of a running node's application database, and kills the node.
func recoveryTruncate(t *testing.T, n *network, ordinal int) {
	t.Helper()
	pids := processesOf(t, n.pod(t, ordinal))
	signalAll(pids, syscall.SIGSTOP)
	recoveryShell(t, n, ordinal, "truncate -s 7 data/application.db/*")
	signalAll(pids, syscall.SIGKILL)
	n.awaitPod(t, ordinal, "to fail on its database", func(p *corev1.Pod) bool {
		exit := lastExit(p, "node")
		return exit != nil && exit.ExitCode != 128+int32(syscall.SIGKILL)
	})
}

func recoverySigningState(t *testing.T, n *network, ordinal int) string {
	t.Helper()
	return recoveryShell(t, n, ordinal, "cat data/priv_validator_state.json")
}

// recoveryKeepsState fails the test if a validator's signing state is ever missing or lower than
// before.
func recoveryKeepsState(t *testing.T, n *network, ordinal int) {
	t.Helper()
	var highest int64
	var polled time.Time
	n.onPoll = func() {
		if time.Since(polled) < auditInterval {
			return
		}
		var state struct {
			Height int64 `json:"height,string"`
		}
		require.NoError(t, json.Unmarshal([]byte(recoverySigningState(t, n, ordinal)), &state))
		require.GreaterOrEqual(t, state.Height, highest, "the signing state of %s was lowered", validator(ordinal))
		highest, polled = state.Height, time.Now()
	}
	n.runHook()
}

func recoveryCompress(t *testing.T, plain []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := lz4.NewWriter(&b)
	_, err := w.Write(plain)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

// recoveryArchive returns an lz4 archive of a validator's data, with its signing state, and of more
// directories. The node is paused meanwhile.
func recoveryArchive(t *testing.T, n *network, ordinal int, beside ...string) []byte {
	t.Helper()
	pids := processesOf(t, n.pod(t, ordinal))
	signalAll(pids, syscall.SIGSTOP)
	resume := sync.OnceFunc(func() { signalAll(pids, syscall.SIGCONT) })
	defer resume()
	plain := recoveryShell(t, n, ordinal, "tar -c data "+strings.Join(beside, " "))
	resume()
	n.awaitHealthy(t) // until it signs again, no other validator may be stopped
	return recoveryCompress(t, []byte(plain))
}

// recoveryRepack returns an archive with the files of another one under new names, and with more
// files. rename returns an empty name to omit a file.
func recoveryRepack(t *testing.T, archive []byte, rename func(string) string, more ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	r, w := tar.NewReader(lz4.NewReader(bytes.NewReader(archive))), tar.NewWriter(&b)
	for _, name := range more {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name}))
	}
	for h, err := r.Next(); !errors.Is(err, io.EOF); h, err = r.Next() {
		require.NoError(t, err)
		h.Name = rename(h.Name)
		if h.Name != "" && h.Typeflag == tar.TypeReg {
			require.NoError(t, w.WriteHeader(h))
			_, err = io.Copy(w, r)
			require.NoError(t, err)
		}
	}
	require.NoError(t, w.Close())
	return recoveryCompress(t, b.Bytes())
}

// recoveryBroken returns an intact archive whose application database does not open.
func recoveryBroken(t *testing.T, archive []byte) []byte {
	t.Helper()
	return recoveryRepack(t, archive, func(name string) string {
		if strings.HasPrefix(name, "data/application.db/MANIFEST-") {
			return ""
		}
		return name
	})
}

// recoveryOtherChain returns an archive of another chain that has the same chain ID.
func recoveryOtherChain(t *testing.T) []byte {
	t.Helper()
	other := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 1, ChainID: chainID})
	other.WaitHeight(0, 3)
	other.StopNode(0, syscall.SIGTERM)
	return recoveryCompress(t, []byte(execute(t, "", "tar", "-C", other.Node(0).Home, "-c", "data")))
}

// recoveryOversized returns a small archive whose content exceeds a small volume.
func recoveryOversized(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for i := range recoverySmallMiB + 1 {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: fmt.Sprintf("data/application.db/%06d.ldb", i), Size: 1 << 20}))
		_, err := w.Write(make([]byte, 1<<20))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return recoveryCompress(t, b.Bytes())
}

// recoveryPublish serves archives by name at an address that pods can reach, and returns its URL.
func recoveryPublish(t *testing.T, archives map[string][]byte) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(archives[strings.TrimPrefix(r.URL.Path, "/")]))
	}))
	t.Cleanup(s.Close)
	return reachFromCluster(t, s)
}

// reachFromCluster returns the URL at which the cluster reaches a server of the test.
func reachFromCluster(t *testing.T, s *httptest.Server) string {
	t.Helper()
	at, err := url.Parse(s.URL)
	require.NoError(t, err)
	return "http://" + strings.TrimSpace(execute(t, "", "cluster", clusterArgs("reach", at.Port())...)) + "/"
}

func recoveryDigest(archive []byte) string { return fmt.Sprintf("%x", sha256.Sum256(archive)) }
