package join

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestADownloadResumes(t *testing.T) {
	t.Parallel()
	content := noise(100 << 10)
	body := compress(t, "lz4", pack(t, databases("data/", content)...))
	whole := func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }
	ranges := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "" {
			http.Error(w, "the download starts again", http.StatusBadRequest)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
	breaks := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body[:len(body)/3])
	}
	stalls := func(w http.ResponseWriter, r *http.Request) {
		breaks(w, r)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}
	busy := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }
	replaced := func(w http.ResponseWriter, r *http.Request) { w.Header().Set("ETag", `"2"`); ranges(w, r) }
	for name, scene := range map[string]struct {
		responses []http.HandlerFunc // the last one repeats
		stall     time.Duration
		code      fault.Code
		want      string
	}{
		"after a broken connection": {responses: []http.HandlerFunc{breaks, busy, ranges}, stall: time.Minute},
		"without range requests":    {responses: []http.HandlerFunc{breaks, whole}, stall: time.Minute},
		"after a stall":             {responses: []http.HandlerFunc{stalls, ranges}, stall: time.Second},
		"not for ever":              {[]http.HandlerFunc{stalls}, 50 * time.Millisecond, fault.Transient, "no data for 50ms"},
		"not with another file":     {[]http.HandlerFunc{breaks, replaced}, time.Minute, fault.Config, "was replaced during the download"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("ETag", `"1"`)
				scene.responses[min(int(requests.Add(1)), len(scene.responses))-1](w, r)
			}))
			t.Cleanup(s.Close)
			a := Archive{URL: s.URL, SHA256: Digest(body), timeouts: &timeouts{response: time.Minute, stall: scene.stall, retryDelay: time.Millisecond}}
			files, _, err := extract(t, a, plenty)
			require.Equal(t, scene.code, fault.CodeOf(err), fmt.Sprint(err))
			if scene.want != "" {
				require.ErrorContains(t, err, scene.want)
				return
			}
			require.Equal(t, map[string]string{"data/application.db/1": content, "data/blockstore.db/1": content, "data/state.db/1": content}, files)
		})
	}
}
