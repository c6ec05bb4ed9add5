package report

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/redact"
)

// redactor is a list of values that are known to be secret. Its methods remove those values from text, along with text that looks like
// a credential and excerpts of validators' logs, which could contain secrets.
type redactor []string

func (r redactor) redactText(s string) string {
	for _, secret := range r {
		s = strings.ReplaceAll(s, secret, redact.Placeholder)
	}
	return redact.Text(workload.RedactContainerOutput(s))
}

// jsonString matches a string of a JSON document.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// redactJSON redacts each string of a JSON document separately, so that the result is still valid JSON.
func (r redactor) redactJSON(text []byte) []byte {
	return jsonString.ReplaceAllFunc(text, func(quoted []byte) []byte {
		var s string
		var out bytes.Buffer
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		if json.Unmarshal(quoted, &s) != nil || encoder.Encode(r.redactText(s)) != nil {
			return []byte(`"` + redact.Placeholder + `"`)
		}
		return bytes.TrimSpace(out.Bytes())
	})
}
