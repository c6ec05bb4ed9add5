package manifests

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.starlark.net/lib/json"
	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"
	"go.starlark.net/syntax"
	"sigs.k8s.io/yaml"
)

// tilt evaluates the Tiltfile as tilt does, with tilt's functions replaced by ones
// that note how they were called: a fake, since tilt itself needs a cluster.
type tilt struct {
	context string
	calls   map[string][]call
	applied []map[string]any
}

type call struct {
	args   starlark.Tuple
	kwargs map[string]starlark.Value
}

func (c call) arg(i int) string {
	s, _ := starlark.AsString(c.args[i])
	return s
}

// evaluate runs the Tiltfile in the top folder.
func evaluate(t *testing.T, context string) (*tilt, error) {
	t.Helper()
	ti := &tilt{context: context, calls: map[string][]call{}}
	thread := &starlark.Thread{Name: "Tiltfile", Load: func(_ *starlark.Thread, module string) (starlark.StringDict, error) {
		require.Equal(t, "ext://uibutton", module)
		return starlark.StringDict{"cmd_button": ti.note("cmd_button"), "text_input": ti.note("text_input"), "choice_input": ti.note("choice_input")}, nil
	}}
	_, err := starlark.ExecFileOptions(&syntax.FileOptions{TopLevelControl: true, GlobalReassign: true}, thread, filepath.Join("..", "..", "Tiltfile"), nil, ti.functions(t))
	return ti, err
}

// note is a function that does nothing but to be noted.
func (ti *tilt) note(name string) *starlark.Builtin {
	return ti.function(name, func(call) (starlark.Value, error) { return starlark.String(name), nil })
}

func (ti *tilt) function(name string, f func(call) (starlark.Value, error)) *starlark.Builtin {
	return starlark.NewBuiltin(name, func(_ *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple) (starlark.Value, error) {
		c := call{args, map[string]starlark.Value{}}
		for _, kv := range kwargs {
			key, _ := starlark.AsString(kv[0])
			c.kwargs[key] = kv[1]
		}
		ti.calls[name] = append(ti.calls[name], c)
		return f(c)
	})
}

func (ti *tilt) functions(t *testing.T) starlark.StringDict {
	all := starlark.StringDict{
		"k8s_context": ti.function("k8s_context", func(call) (starlark.Value, error) { return starlark.String(ti.context), nil }),
		"fail":        ti.function("fail", func(c call) (starlark.Value, error) { return nil, fmt.Errorf("fail: %s", c.arg(0)) }),
		"kustomize": ti.function("kustomize", func(c call) (starlark.Value, error) {
			return starlark.String(render(t, filepath.Join(root, c.arg(0)))), nil
		}),
		"decode_yaml_stream": starlark.NewBuiltin("decode_yaml_stream", func(t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, _ []starlark.Tuple) (starlark.Value, error) {
			text, _ := starlark.AsString(args[0])
			var list []starlark.Value
			for doc := range strings.SplitSeq(text, "\n---\n") {
				b, err := yaml.YAMLToJSON([]byte(doc))
				if err != nil {
					return nil, err
				}
				v, err := starlark.Call(t, json.Module.Members["decode"], starlark.Tuple{starlark.String(b)}, nil)
				if err != nil {
					return nil, err
				}
				list = append(list, v)
			}
			return starlark.NewList(list), nil
		}),
		"encode_yaml_stream": starlark.NewBuiltin("encode_yaml_stream", func(t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, _ []starlark.Tuple) (starlark.Value, error) {
			return starlark.Call(t, json.Module.Members["encode"], args, nil) // JSON is YAML
		}),
		"k8s_yaml": ti.function("k8s_yaml", func(c call) (starlark.Value, error) {
			return starlark.None, yaml.Unmarshal([]byte(c.arg(0)), &ti.applied)
		}),
		"os": &starlarkstruct.Module{Name: "os", Members: starlark.StringDict{
			"getenv": ti.function("getenv", func(c call) (starlark.Value, error) { return c.args[1], nil }),
			"path":   &starlarkstruct.Module{Name: "path", Members: starlark.StringDict{"exists": ti.function("exists", func(call) (starlark.Value, error) { return starlark.True, nil })}},
		}},
		"config": &starlarkstruct.Module{Name: "config", Members: starlark.StringDict{
			"define_string": ti.note("define_string"),
			"parse":         ti.function("parse", func(call) (starlark.Value, error) { return starlark.NewDict(0), nil }),
		}},
	}
	for _, name := range []string{"allow_k8s_contexts", "custom_build", "watch_file", "local_resource", "k8s_kind", "k8s_resource",
		"workload_to_resource_function", "probe", "http_get_action", "link"} {
		all[name] = ti.note(name)
	}
	return all
}

func TestTiltfile(t *testing.T) {
	t.Parallel()
	for context, loads := range map[string]string{
		"kind-dev": "kind load image-archive --name dev out/rollcall-tilt.tar",
		"k3d-dev":  "k3d image import --cluster dev out/rollcall-tilt.tar",
		"rollcall": "bin/cluster --name rollcall load out/rollcall-tilt.tar",
	} {
		t.Run(context, func(t *testing.T) {
			t.Parallel()
			ti, err := evaluate(t, context)
			require.NoError(t, err)

			build := ti.calls["custom_build"][0]
			require.Contains(t, build.arg(1), loads)
			deps, ok := build.kwargs["deps"].(*starlark.List)
			require.True(t, ok)
			for i := range deps.Len() {
				dep, _ := starlark.AsString(deps.Index(i))
				_, err := os.Stat(filepath.Join("..", "..", dep))
				require.NoError(t, err)
			}

			var names []string
			for _, o := range ti.applied {
				kind, _ := o["kind"].(string)
				require.NotContains(t, []string{"StatefulSet", "ValidatorNetwork", "Namespace"}, kind, "the chain's state is applied again and again")
				meta, ok := o["metadata"].(map[string]any)
				require.True(t, ok)
				names = append(names, fmt.Sprintf("%s-%s", strings.ToLower(kind), meta["name"]))
			}
			require.NotEmpty(t, names)
			for _, c := range ti.calls["k8s_resource"] {
				require.Contains(t, names, c.arg(0))
			}
			for _, c := range ti.calls["cmd_button"] {
				on, _ := starlark.AsString(c.kwargs["resource"])
				require.Contains(t, names, on, "the button %s", c.arg(0))
			}
			image := build.arg(0)
			require.True(t, slices.ContainsFunc(ti.applied, func(o map[string]any) bool {
				return o["kind"] == "WorkflowTemplate" && strings.Contains(fmt.Sprint(o), "image:"+image+":")
			}), "nothing uses %s", image)
		})
	}
	_, err := evaluate(t, "production")
	require.ErrorContains(t, err, `context "production" is neither kind, k3d, nor the embedded cluster "rollcall"`)
}
