package pocket

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Whatever a node answers is an error or makes sense, and never a panic.
func FuzzAnswers(f *testing.F) {
	recorded, err := os.ReadFile("testdata/exchanges.jsonl")
	if err != nil {
		f.Fatal(err)
	}
	for line := range strings.Lines(string(recorded)) {
		var e struct {
			Response string
			Status   int
		}
		if json.Unmarshal([]byte(line), &e) != nil {
			f.Fatal("a line isn't JSON")
		}
		f.Add(e.Status, e.Response)
	}
	var status int
	var body string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	}))
	f.Cleanup(server.Close)
	e := chain.Endpoint(server.URL)
	a, err := New(nil, "localnet", []chain.Endpoint{e})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, s int, text string) {
		status, body = 200+(s%400+400)%400, text
		_, _ = a.queryHeight(t.Context(), e)
		_, _ = a.queryBlock(t.Context(), e, 2)
		_, _ = a.queryValidator(t.Context(), e, "00504987d4b181c1e97b1da9af42f3db733b1ff4")
		_, _ = a.queryValidators(t.Context(), e, 0)
		_, _ = a.queryBalance(t.Context(), e, "00")
		_, _ = a.queryParam(t.Context(), e, "validator_minimum_stake")
	})
}
