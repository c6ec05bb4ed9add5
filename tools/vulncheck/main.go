// Command vulncheck runs govulncheck, and fails for each advisory that reaches the code and is not accepted below.
//
//	vulncheck GOVULNCHECK [its arguments]
//
// govulncheck itself cannot exclude an advisory.
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// argoModule is the module of the accepted advisories. Rollcall links only its API types and its generated client.
const argoModule = "github.com/argoproj/argo-workflows/v3"

// accepted has the reason for each advisory that concerns only Argo's own programs. These advisories name no package,
// so govulncheck counts every function of the module as vulnerable.
var accepted = map[string]string{
	"GO-2026-5148": "a pod's annotation can crash the workflow controller",
	"GO-2026-5235": "the artifact drivers of the executor log credentials",
	"GO-2026-5527": "a request can crash the single sign-on of Argo Server",
	"GO-2026-5751": "Argo Server does not authorize requests for synchronization limits",
}

// finding is an entry of govulncheck's JSON stream. Its trace begins at the vulnerable symbol.
type finding struct {
	OSV   string `json:"osv"`
	Fixed string `json:"fixed_version"`
	Trace []struct{ Module, Function string }
}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: vulncheck GOVULNCHECK [FLAGS] PACKAGES")
		os.Exit(2)
	}
	if err := check(context.Background(), os.Stdout, os.Args[1], os.Args[2:]...); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func check(ctx context.Context, out io.Writer, govulncheck string, args ...string) error {
	cmd := exec.CommandContext(ctx, govulncheck, append([]string{"-format=json"}, args...)...)
	cmd.Stderr = os.Stderr
	report, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("govulncheck: %w", err)
	}
	lines, failed := map[string]bool{}, false
	for stream := json.NewDecoder(bytes.NewReader(report)); stream.More(); {
		var message struct{ Finding finding }
		if err := stream.Decode(&message); err != nil {
			return fmt.Errorf("the output of govulncheck: %w", err)
		}
		switch f := message.Finding; {
		case len(f.Trace) == 0 || f.Trace[0].Function == "": // no vulnerable function is called
		case f.Trace[0].Module == argoModule && accepted[f.OSV] != "":
			lines[f.OSV+" is accepted, because it is outside Argo's client: "+accepted[f.OSV]] = true
		default:
			failed = true
			lines[fmt.Sprintf("%s affects %s, and is fixed in %s", f.OSV, f.Trace[0].Module, cmp.Or(f.Fixed, "no version"))] = true
		}
	}
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		fmt.Fprintln(out, line)
	}
	if failed {
		return fmt.Errorf("vulnerable code is reachable; update the module, or see the calls with: %s %s", govulncheck, strings.Join(args, " "))
	}
	return nil
}
