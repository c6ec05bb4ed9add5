// Command dist renders the installation files: install.yaml holds the namespace, the
// definitions, the base and the components that a network needs; install-argo.yaml
// the workflow templates, which a cluster without Argo Workflows doesn't know. Both
// name one image by its digest.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"
)

func main() {
	var s source
	flag.StringVar(&s.image, "image", "rollcall", "name of the image")
	flag.StringVar(&s.digest, "digest", "", "its digest, sha256:... (required)")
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

// source is what an installation is made of, besides the manifests.
type source struct {
	manifests                string // the folder of that name; empty for the one here
	image, digest, namespace string
}

func write(s source, dir string) error {
	install, argo, err := render(s)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "install.yaml"), install, 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "install-argo.yaml"), argo, 0o644)
}

const installHead = `# Rollcall in the namespace %[1]s. The namespace and the custom resource definitions
# require a cluster administrator. To install into another namespace:
#   sed 's/%[1]s # namespace/my-chain/' install.yaml | kubectl apply -f -
# Never "kubectl delete -f" this file: that deletes the namespace, including the
# validators' keys and volumes.
apiVersion: v1
kind: Namespace
metadata:
  name: %[1]s # namespace
  labels:
    app.kubernetes.io/part-of: rollcall
---
`

const argoHead = `# Rollcall's WorkflowTemplates, for a cluster with Argo Workflows. Apply install.yaml first.
# To install into another namespace:
#   sed 's/%[1]s # namespace/my-chain/' install-argo.yaml | kubectl apply -f -
`

// render returns what every cluster takes, and what only one with Argo does. Every
// line that names the namespace is marked, so that one replacement changes it.
func render(s source) (install, argo []byte, err error) {
	if s.manifests == "" {
		s.manifests = "manifests"
	}
	dir, err := os.MkdirTemp(s.manifests, ".dist-") // kustomize wants paths below a folder
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	k := types.Kustomization{
		TypeMeta:   types.TypeMeta{APIVersion: types.KustomizationVersion, Kind: types.KustomizationKind},
		Namespace:  s.namespace,
		Resources:  []string{"../crds", "../base"},
		Components: []string{"../components/backup", "../components/cronjob", "../components/watcher"},
		Images:     []types.Image{{Name: "rollcall", NewName: s.image, Digest: s.digest}},
		Labels:     []types.Label{{Pairs: map[string]string{"app.kubernetes.io/part-of": "rollcall"}}},
	}
	raw, err := yaml.Marshal(k)
	if err != nil {
		return nil, nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), raw, 0o600); err != nil {
		return nil, nil, err
	}
	objects, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), dir)
	if err != nil {
		return nil, nil, err
	}
	files := map[bool]*bytes.Buffer{false: {}, true: {}} // by: is it Argo's?
	for _, o := range objects.Resources() {
		text, err := o.AsYAML()
		if err != nil {
			return nil, nil, err
		}
		b := files[o.GetGvk().Group == "argoproj.io"]
		if b.Len() > 0 {
			b.WriteString("---\n")
		}
		b.Write(text)
	}
	named := regexp.MustCompile(`(?m)^( *(?:- )?namespace: ` + regexp.QuoteMeta(s.namespace) + `)$`)
	finish := func(head string, body []byte) []byte {
		return append(fmt.Appendf(nil, head, s.namespace), named.ReplaceAll(body, []byte("$1 # namespace"))...)
	}
	return finish(installHead, files[false].Bytes()), finish(argoHead, files[true].Bytes()), nil
}
