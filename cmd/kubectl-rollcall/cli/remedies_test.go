package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// constructed has a command of each constructor of the package remedy, by the constructor's name.
var constructed = map[string]remedy.Command{
	"Run": remedy.Run(operation.Roll, nil), "On": remedy.On(operation.Recover, "a"),
	"RollOutdated": remedy.RollOutdated("a"), "Roll": remedy.Roll("a", "b"), "Remove": remedy.Remove("a", "b"), "Replace": remedy.Replace("a", "b"), "Reinstate": remedy.Reinstate("a", "b"),
	"Resync": remedy.Resync("a"), "Unjail": remedy.Unjail("a"), "Rotate": remedy.Rotate("a"), "Handover": remedy.Handover("a"),
	"Scale": remedy.Scale(5), "ScaleN": remedy.ScaleN(), "Upgrade": remedy.Upgrade(), "UpgradeTo": remedy.UpgradeTo("chain:v2"),
	"Recover": remedy.Recover(), "RecoverWith": remedy.RecoverWith("chain:v2"), "Restore": remedy.Restore(), "ForgetChain": remedy.ForgetChain(),
	"AddCandidate": remedy.AddCandidate("a"), "RestoreCandidate": remedy.RestoreCandidate("a"), "PrintRBAC": remedy.PrintRBAC(),
	"Board":  remedy.Board(7655),
	"Doctor": remedy.Doctor(), "Status": remedy.Status(), "WatchStatus": remedy.WatchStatus(), "Verify": remedy.Verify(), "History": remedy.History(),
	"Follow": remedy.Follow("job/a"), "AwaitLock": remedy.AwaitLock(), "ForceUnlock": remedy.ForceUnlock("demo-3"),
	"ShowTx": remedy.ShowTx("a"), "ShowOnlyTx": remedy.ShowOnlyTx(), "SubmitTx": remedy.SubmitTx("signed tx.json"),
	"Adopt": remedy.Adopt(), "AdoptDryRun": remedy.AdoptDryRun(), "PauseRollouts": remedy.PauseRollouts(),
	"AdoptSpare": remedy.AdoptSpare("a"), "ApplyRBAC": remedy.ApplyRBAC(), "AddCluster": remedy.AddCluster("west"),
	"UpdateCRDs": remedy.UpdateCRDs(), "ForceCRDs": remedy.ForceCRDs(), "NewDevnet": remedy.NewDevnet(), "NewNode": remedy.NewNode(),
	"AddClusterAt": remedy.AddClusterAt("west", "URL"), "Lock": remedy.Lock(), "Backup": remedy.Backup(),
	"ListProfiles": remedy.ListProfiles(), "ShowProfile": remedy.ShowProfile("pocket"),
}

// everyCommand returns the command of each constructor, and that of each operation with each parameter of any operation.
func everyCommand(t *testing.T) (all []remedy.Command) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../../../internal/remedy/plugin.go", nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Name.IsExported() {
			require.Contains(t, constructed, f.Name.Name)
			all = append(all, constructed[f.Name.Name])
		}
	}
	for _, op := range operation.All {
		for _, other := range operation.All {
			for _, p := range other.Parameters() {
				for _, value := range samples(p) {
					if c := remedy.Run(op.Name, nil).WithParameter(p.Name, value); !slices.ContainsFunc(all, c.Equal) {
						all = append(all, c)
					}
				}
			}
		}
	}
	return all
}

func samples(p operation.Parameter) (values []string) {
	for _, c := range p.Choices {
		values = append(values, c.Value)
	}
	if values != nil {
		return values
	}
	return map[operation.Kind][]string{
		operation.Text: {"it's $A;b"}, operation.Integer: {"7"}, operation.Boolean: {"true", "false"}, operation.Duration: {"1m30s"}, operation.Concurrency: {"auto", "2"},
	}[p.Kind]
}

// parsed has a shell split a command line, and returns the command that the plugin would run.
func parsed(t *testing.T, line string) (ran *cobra.Command) {
	t.Helper()
	const kubectl = `kubectl() { if [ "$1" = rollcall ]; then shift; printf '%s\n' "$@"; else cat; fi; }; `
	words, err := exec.CommandContext(t.Context(), "sh", "-c", kubectl+line).Output()
	require.NoError(t, err, line)
	root, args := Command(), strings.Split(strings.TrimSpace(string(words)), "\n")
	cmd, _, err := root.Find(args)
	require.NoError(t, err, line)
	require.NotNil(t, cmd.RunE, line)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { ran = cmd; return nil }
	root.SetArgs(args)
	require.NoError(t, root.ExecuteContext(t.Context()), line)
	require.NotNil(t, ran, line)
	return ran
}

func TestThePluginAcceptsEveryRemedy(t *testing.T) {
	t.Parallel()
	full := remedy.Caller{Via: remedy.ViaPlugin, Kubeconfig: "it's mine", Context: "arn:aws:eks:x", Namespace: "testnet", Network: "demo", Flags: []string{"--as", "ann"}}
	first := full
	first.FlagsFirst = true
	for _, c := range everyCommand(t) {
		require.Equal(t, "kubectl rollcall "+c.Name, parsed(t, c.String()).CommandPath())
		if c.External || c.Pipe != "" {
			continue
		}
		for _, line := range []string{full.Line(c), first.Line(c), full.Line(c.ForNetwork("testnet", "demo"))} {
			cmd := parsed(t, line)
			require.Equal(t, full, callerFromFlags(cmd), line)
			for name, value := range c.Values {
				if flag := cmd.Flag(operation.Parameter{Name: name}.Flag()); flag != nil && !slices.Contains(strings.Split(value, ","), cmd.Flags().Arg(0)) {
					require.Equal(t, value, flag.Value.String(), line)
				}
			}
		}
	}
}

func TestAdviceRepeatsNoCredential(t *testing.T) {
	t.Parallel()
	cmd := parsed(t, "kubectl rollcall status --token hunter2 --server https://ann:hunter2@api.example.com --as ann --as-group ops")
	require.Equal(t, "kubectl rollcall roll --server https://api.example.com --as ann --as-group ops", callerFromFlags(cmd).Line(remedy.Roll()))
	require.NotContains(t, callerFromFlags(cmd).Line(remedy.AddCluster("west")), "--server")
}
