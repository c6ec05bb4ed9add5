package upgrade

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSignsOfAHandlerInTheRunningBinary(t *testing.T) {
	t.Parallel()
	for title, c := range map[string]struct {
		name, version, image, declared string
		want                           likelihood
	}{
		"the next major version":           {name: "v2", version: "1.4.0", image: "chain:v1.4.0", want: noEvidence},
		"the next minor version":           {name: "v29.1.0", version: "v29.0.0", want: noEvidence},
		"the next minor of a short tag":    {name: "v2.1", image: "chain:v2", want: noEvidence},
		"a longer number":                  {name: "v10", image: "chain:v1", want: noEvidence},
		"a code name":                      {name: "lambda", version: "v9.0.0", image: "chain:dev", want: noEvidence},
		"a registry's port is no tag":      {name: "v2", image: "registry.example.com:2/chain", want: noEvidence},
		"the running version":              {name: "v29.0.0", version: "v29.0.0", image: "chain:latest", want: handlerProbable},
		"the running series":               {name: "v2", version: "2.1.3", want: handlerProbable},
		"the running series below 1":       {name: "v0.60", version: "0.60.1", want: handlerProbable},
		"the running tag":                  {name: "v2", image: "registry.example.com:5000/chain:v2@sha256:" + strings.Repeat("ab", 32), want: handlerProbable},
		"the entry has the running image":  {name: "lambda", image: "chain:dev", declared: "chain:dev", want: handlerProbable},
		"the entry has another image":      {name: "lambda", image: "chain:dev", declared: "chain:next", want: noEvidence},
		"the version contradicts the tag":  {name: "v2", version: "1.9.0", image: "chain:v2", want: handlerPossible},
		"an earlier series":                {name: "v25", version: "26.0.1", want: handlerPossible},
		"a release candidate":              {name: "v2", version: "v2.0.0-rc1", want: handlerPossible},
		"a name with a suffix":             {name: "v2-fix", version: "v2.0.0", want: handlerPossible},
		"a first upgrade that is named v1": {name: "v1", version: "v1.0.0", image: "chain:v1", want: handlerPossible},
		"a tag that is the code name":      {name: "lambda", image: "chain:lambda", want: handlerPossible},
	} {
		got := runningBinary{version: c.version, image: c.image}.evidenceOfHandler(c.name, c.declared)
		require.Equal(t, c.want, got.likelihood, title)
	}
}
