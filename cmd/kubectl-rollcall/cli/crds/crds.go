// Package crds compares the CRDs that a cluster serves with those of this version.
package crds

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall"
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Missing returns Rollcall's resources that a cluster does not serve.
func Missing(c *kube.Clients) (missing []string, err error) {
	served, err := c.Kube.Discovery().ServerResourcesForGroupVersion(v1alpha1.GroupVersion.String())
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, err
	}
	for _, resource := range []string{v1alpha1.NetworkResource.Resource, v1alpha1.LockResource.Resource} {
		if !Serves(served, resource) {
			missing = append(missing, resource)
		}
	}
	return missing, nil
}

// Serves reports whether a discovery list, which may be nil, has a resource.
func Serves(l *metav1.APIResourceList, resource string) bool {
	return l != nil && slices.ContainsFunc(l.APIResources, func(r metav1.APIResource) bool { return r.Name == resource })
}

// fieldSchema is the part of an OpenAPI schema that determines which fields and values exist.
type fieldSchema struct {
	Properties map[string]*fieldSchema
	Items      *fieldSchema
	Enum       []json.RawMessage
}

// UnknownFields returns the fields of this Rollcall version that the API server would drop or reject because its CRDs are older. That is
// common, because Helm never upgrades a CRD. The function reads the OpenAPI document, which any user may read, and not the CRDs.
func UnknownFields(ctx context.Context, c *kube.Clients) (unknown []string, err error) {
	raw, err := c.Kube.Discovery().RESTClient().Get().AbsPath("/openapi/v3/apis", v1alpha1.GroupVersion.String()).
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
		expected, err := embeddedSchema(resource.plural)
		if err != nil {
			return nil, err
		}
		actual := served.Components.Schemas["dev.rollcall."+v1alpha1.GroupVersion.Version+"."+resource.kind]
		if actual == nil {
			return nil, fmt.Errorf("the API server has not published %s yet", resource.kind)
		}
		for _, part := range []string{"spec", "status"} {
			unknown = append(unknown, expected.Properties[part].absentFrom(actual.Properties[part], resource.kind+"."+part)...)
		}
	}
	return unknown, nil
}

func embeddedSchema(plural string) (*fieldSchema, error) {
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
