// Command dist writes the installation files of a release: the Helm chart and the plain manifests
// that tools/dist/dist.sh describes. All name one image by its digest.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"sigs.k8s.io/kustomize/api/types"

	"github.com/rollcall-dev/rollcall/tools/internal/kustomize"
)

func main() {
	s := source{manifests: "manifests"}
	flag.StringVar(&s.image, "image", "rollcall", "name of the image")
	flag.StringVar(&s.digest, "digest", "", "its digest, sha256:... (required)")
	flag.StringVar(&s.version, "version", "v0.0.0-dev", "version of the release")
	flag.StringVar(&s.namespace, "namespace", "rollcall", "namespace of the network")
	out := flag.String("output", "dist", "output directory")
	flag.Parse()
	if s.digest == "" || flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := write(s, *out); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

// source is what an installation is made of.
type source struct {
	manifests                         string // the path of that directory
	image, digest, version, namespace string
}

func write(s source, dir string) error {
	files, err := render(s)
	if err != nil {
		return err
	}
	if files[s.chartFile()], err = packageChart(s); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

const crdsHead = `# Never "kubectl delete -f" this file: that deletes the guard, and then every ValidatorNetwork with its status.
#
# Rollcall's CRDs, their guard and a ClusterRole. A cluster administrator applies them once for all namespaces:
#   kubectl apply --server-side -f crds.yaml
`

const namespacedHead = `# Rollcall in the existing namespace %[1]s. Apply crds.yaml first. To install into another namespace:
#   sed 's/%[1]s # namespace/my-chain/' install-namespaced.yaml | kubectl apply -f -
# "kubectl delete -f" of this file removes Rollcall, and keeps the validators and their data.
`

const argoHead = `# Rollcall's WorkflowTemplates, for a cluster with Argo Workflows. Install Rollcall first.
# To install into another namespace:
#   sed 's/%[1]s # namespace/my-chain/' install-argo.yaml | kubectl apply -f -
`

// render returns the plain manifests by file name. Every line that names the namespace is marked,
// so that one replacement changes it.
func render(s source) (map[string][]byte, error) {
	components := []string{"components/backup", "components/cronjob", "components/watcher", "components/user-roles"}
	crds, _, crdsErr := build(s, []string{"crds"}, nil)
	namespaced, argo, namespacedErr := build(s, []string{"base"}, components)
	named := regexp.MustCompile(`(?m)^( *(?:- )?namespace: ` + regexp.QuoteMeta(s.namespace) + `)$`)
	finish := func(head string, body []byte) []byte {
		return append(fmt.Appendf(nil, head, s.namespace), named.ReplaceAll(body, []byte("$1 # namespace"))...)
	}
	return map[string][]byte{
		"crds.yaml": append([]byte(crdsHead), crds...), "install-namespaced.yaml": finish(namespacedHead, namespaced),
		"install-argo.yaml": finish(argoHead, argo),
	}, errors.Join(crdsErr, namespacedErr)
}

// build returns the objects that every cluster accepts, and those that need Argo.
func build(s source, resources, components []string) (plain, argo []byte, err error) {
	objects, err := kustomize.Build(s.manifests, types.Kustomization{
		Namespace: s.namespace, Resources: resources, Components: components,
		Images: []types.Image{{Name: "rollcall", NewName: s.image, Digest: s.digest}},
	})
	if err != nil {
		return nil, nil, err
	}
	var others, argos [][]byte
	for _, o := range objects {
		if o.GetGvk().Group == "admissionregistration.k8s.io" { // kustomize does not know that these are cluster-scoped
			if err := o.SetNamespace(""); err != nil {
				return nil, nil, err
			}
		}
		text, err := o.AsYAML()
		if err != nil {
			return nil, nil, err
		}
		if o.GetGvk().Group == "argoproj.io" {
			argos = append(argos, text)
		} else {
			others = append(others, text)
		}
	}
	return bytes.Join(others, []byte("---\n")), bytes.Join(argos, []byte("---\n")), nil
}
