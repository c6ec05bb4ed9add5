// Command templates writes the WorkflowTemplates in workflows/templates from the steps of
// each operation, so that a run by Argo does what a run in one process does, in the same
// order; the templates of plain Jobs and the Helm hook; and the demo's nodes, from what every
// devnet has.
package main

import (
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
)

//go:embed *.yaml
var texts embed.FS

// In the texts [[ ]] is for this program, since {{ }} is for Argo.
var forms = template.Must(template.New("").Delims("[[", "]]").ParseFS(texts, "*.yaml"))

// render returns all files, by their place in the tree.
func render() (map[string]string, error) {
	files := map[string]string{}
	add := func(path, form string, data any) error {
		var b strings.Builder
		err := forms.ExecuteTemplate(&b, form, data)
		files[path] = b.String()
		return err
	}
	err := errors.Join(
		add("manifests/base/jobs.yaml", "jobs.yaml", cronJobs),
		add("manifests/helm/remove-first.yaml", "helm-hook.yaml", helmHook),
	)
	for _, o := range operations {
		err = errors.Join(err, add("workflows/templates/"+o.Name+".yaml", "workflow.yaml", o))
	}
	return files, errors.Join(err, demo(files))
}

// demo adds the demo's nodes and their Job: those of a devnet of its chain, whose image has
// rollcall-node.
func demo(files map[string]string) error {
	p, err := profile.Find("demo-chain")
	if err != nil {
		return err
	}
	o := devnet.Options{Profile: p, Name: "demo", ChainID: "rollcall-demo-1", Image: "rollcall-demo-chain", RollcallImage: "rollcall", Validators: 4, Accounts: 16}
	for file, kinds := range map[string][]string{
		"demo/services": {"Service"}, "demo/poddisruptionbudget": {"PodDisruptionBudget"}, "demo/statefulset": {"StatefulSet"},
		"demo-genesis/job": {"ServiceAccount", "Role", "RoleBinding", "Job"},
	} {
		text, err := o.Objects(kinds...)
		if err != nil {
			return err
		}
		files["manifests/components/"+file+".yaml"] = "# Written by `make generate` from internal/bootstrap/devnet/network.yaml, as every devnet's.\n" + string(text)
	}
	return nil
}

func write(root string) error {
	files, err := render()
	if err != nil {
		return err
	}
	for path, text := range files {
		if err := os.WriteFile(filepath.Join(root, path), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: templates ROOT, the top of the repository")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "templates:", err)
		os.Exit(1)
	}
}
