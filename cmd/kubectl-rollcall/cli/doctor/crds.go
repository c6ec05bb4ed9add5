package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall"
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// oldest is the oldest Kubernetes that Rollcall is tested with.
var oldest = version.MustParseGeneric("1.30.0")

// resources checks the cluster's version and the CRDs, and reports whether both CRDs exist.
func (x *examination) resources(ctx context.Context) bool {
	const check, fix = "CRDs", "kubectl rollcall new definitions | kubectl apply --server-side --force-conflicts -f -"
	client := x.d.Clients.Kube.Discovery()
	if v, err := client.ServerVersion(); err == nil {
		if now, err := version.ParseGeneric(v.GitVersion); err == nil && now.LessThan(oldest) {
			x.add("Kubernetes", Unknown, "", "the cluster runs %s; Rollcall is tested with %d.%d and later", v.GitVersion, oldest.Major(), oldest.Minor())
		}
	}
	l, err := client.ServerResourcesForGroupVersion(v1alpha1.GroupVersion.String())
	if err != nil && !apierrors.IsNotFound(err) {
		x.add(check, Failed, "check the cluster and your kubeconfig: kubectl cluster-info", "the API server does not respond: %v", err)
		return false
	}
	var missing []string
	for _, want := range []string{v1alpha1.NetworkResource.Resource, v1alpha1.LockResource.Resource} {
		if !serves(l, want) {
			missing = append(missing, want+" is not installed")
		}
	}
	if len(missing) > 0 {
		x.addProblems(check, "", fix, missing)
		return false
	}
	switch unknown, err := x.unknownFields(ctx); {
	case err != nil:
		x.add(check, Unknown, "", "%s is served, but its schema cannot be read: %v", v1alpha1.GroupVersion, err)
	case len(unknown) > 0:
		x.add(check, Failed, fix, "the CRDs are older than this plugin, and lack %s", fault.Clip(strings.Join(unknown, ", "), 300))
	default:
		x.add(check, OK, "", "%s is served with all fields of this version", v1alpha1.GroupVersion)
	}
	return true
}

func serves(l *metav1.APIResourceList, resource string) bool {
	return l != nil && slices.ContainsFunc(l.APIResources, func(r metav1.APIResource) bool { return r.Name == resource })
}

// fieldSchema is the part of an OpenAPI schema that determines which fields and values exist.
type fieldSchema struct {
	Properties map[string]*fieldSchema
	Items      *fieldSchema
	Enum       []json.RawMessage
}

// unknownFields returns the fields of this version that the API server would drop or reject. Helm
// never upgrades a CRD. The OpenAPI document is used because any user may read it, unlike a CRD.
func (x *examination) unknownFields(ctx context.Context) (unknown []string, err error) {
	raw, err := x.d.Clients.Kube.Discovery().RESTClient().Get().AbsPath("/openapi/v3/apis", v1alpha1.GroupVersion.String()).
		SetHeader("Accept", "application/json").DoRaw(ctx)
	if err != nil {
		return nil, err
	}
	var served struct {
		Components struct{ Schemas map[string]*fieldSchema }
	}
	if err := json.Unmarshal(raw, &served); err != nil {
		return nil, err
	}
	for _, resource := range []struct{ kind, plural string }{
		{v1alpha1.NetworkKind.Kind, v1alpha1.NetworkResource.Resource}, {v1alpha1.LockKind.Kind, v1alpha1.LockResource.Resource},
	} {
		want, err := ownSchema(resource.plural)
		if err != nil {
			return nil, err
		}
		have := served.Components.Schemas["dev.rollcall."+v1alpha1.GroupVersion.Version+"."+resource.kind]
		if have == nil {
			return nil, fmt.Errorf("the API server has not published %s yet", resource.kind)
		}
		for _, part := range []string{"spec", "status"} {
			unknown = append(unknown, want.Properties[part].absentFrom(have.Properties[part], resource.kind+"."+part)...)
		}
	}
	return unknown, nil
}

func ownSchema(plural string) (*fieldSchema, error) {
	text, err := fs.ReadFile(rollcall.Manifests, "manifests/crds/rollcall.dev_"+plural+".yaml")
	if err != nil {
		return nil, err
	}
	var crd struct {
		Spec struct {
			Versions [1]struct {
				Schema struct{ OpenAPIV3Schema fieldSchema }
			}
		}
	}
	err = yaml.Unmarshal(text, &crd)
	return &crd.Spec.Versions[0].Schema.OpenAPIV3Schema, err
}

// absentFrom returns the paths of the fields and values of s that another schema does not have.
func (s *fieldSchema) absentFrom(other *fieldSchema, path string) (absent []string) {
	if s == nil {
		return nil
	}
	if other == nil {
		return []string{path}
	}
	for _, value := range s.Enum {
		if len(other.Enum) > 0 && !slices.ContainsFunc(other.Enum, func(v json.RawMessage) bool { return slices.Equal(v, value) }) {
			absent = append(absent, path+"="+string(value))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		absent = append(absent, s.Properties[name].absentFrom(other.Properties[name], path+"."+name)...)
	}
	return append(absent, s.Items.absentFrom(other.Items, path+"[]")...)
}
