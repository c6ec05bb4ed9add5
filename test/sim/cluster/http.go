package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

var kinds = map[Resource]schema.GroupVersionKind{
	Pods:         corev1.SchemeGroupVersion.WithKind("Pod"),
	ConfigMaps:   corev1.SchemeGroupVersion.WithKind("ConfigMap"),
	Claims:       corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"),
	Services:     corev1.SchemeGroupVersion.WithKind("Service"),
	DaemonSets:   appsv1.SchemeGroupVersion.WithKind("DaemonSet"),
	CronJobs:     batchv1.SchemeGroupVersion.WithKind("CronJob"),
	Secrets:      corev1.SchemeGroupVersion.WithKind("Secret"),
	StatefulSets: appsv1.SchemeGroupVersion.WithKind("StatefulSet"),
	Deployments:  appsv1.SchemeGroupVersion.WithKind("Deployment"),
	ReplicaSets:  appsv1.SchemeGroupVersion.WithKind("ReplicaSet"),
	Revisions:    appsv1.SchemeGroupVersion.WithKind("ControllerRevision"),
	Budgets:      policyv1.SchemeGroupVersion.WithKind("PodDisruptionBudget"),
	Events:       eventsv1.SchemeGroupVersion.WithKind("Event"),
	Networks:     v1alpha1.NetworkKind,
	Locks:        v1alpha1.GroupVersion.WithKind("DeploymentLock"),
}

var protobufCodec = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)

func (r Resource) custom() bool { return r == Networks || r == Locks }

func (r Resource) contentType() string {
	if r.custom() {
		return runtime.ContentTypeJSON
	}
	return runtime.ContentTypeProtobuf
}

// empty returns a new object of the resource's kind, or of its list kind with the suffix "List".
func (r Resource) empty(suffix string) (o runtime.Object, err error) {
	kind := kinds[r]
	kind.Kind += suffix
	switch {
	case !r.custom():
		if o, err = scheme.Scheme.New(kind); err != nil {
			return nil, err
		}
	case suffix == "":
		o = &unstructured.Unstructured{}
	default:
		o = &unstructured.UnstructuredList{}
	}
	o.GetObjectKind().SetGroupVersionKind(kind)
	return o, nil
}

func (r Resource) encode(o runtime.Object) ([]byte, error) {
	if r.custom() {
		return json.Marshal(o)
	}
	if o.GetObjectKind().GroupVersionKind().Empty() {
		o = o.DeepCopyObject()
		o.GetObjectKind().SetGroupVersionKind(kinds[r])
	}
	return runtime.Encode(protobufCodec, o)
}

// request is a parsed request to the API server.
type request struct {
	*http.Request
	resource          Resource
	name, subresource string
	body              []byte
}

// gitOpsSettings matches the paths of Flux's objects.
var gitOpsSettings = regexp.MustCompile(`\.fluxcd\.io/`)

// RoundTrip serves the requests for which the clients have no shortcut.
func (c *connection) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	_, path, namespaced := strings.Cut(r.URL.Path, "/namespaces/"+Namespace+"/")
	parts := append(strings.Split(path, "/"), "", "")
	q := request{Request: r, resource: Resource(parts[0]), name: parts[1], subresource: parts[2]}
	if r.Body != nil {
		if q.body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	var response *http.Response
	switch _, known := kinds[q.resource]; {
	case q.resource == "workflowtemplates": // there is no Argo
		err = apierrors.NewNotFound(q.resource.group(), q.name)
	case strings.HasPrefix(r.URL.Path, "/api/v1/"+string(Nodes)), r.URL.Path == "/api/v1/"+string(Volumes):
		response, err = c.serveNodes(r)
	case r.Method == http.MethodGet && c.cluster.hides(q):
		err = forbidden(q.resource) // a run's Role denies that
	case !namespaced || !known:
		err = c.cluster.unsupported(r.Method + " " + r.URL.Path)
	case r.Method == http.MethodGet:
		err = c.caller.Read(r.Context(), func() (err error) { //nolint:contextcheck // q carries the context
			response, err = c.serveRead(q) //nolint:bodyclose // the client closes it
			return err
		})
	default:
		response, err = c.serveWrite(q) //nolint:contextcheck // q carries the context
	}
	if failure := (&apierrors.StatusError{}); errors.As(err, &failure) {
		status := failure.Status()
		status.APIVersion, status.Kind = "v1", "Status"
		body, err := json.Marshal(status)
		return respond(int(status.Code), runtime.ContentTypeJSON, body), err
	}
	return response, err
}

// hides reports whether a read is denied.
func (c *Cluster) hides(q request) bool {
	return !q.wantsMetadata() && (q.resource == Services && !c.ShowsSettings || q.resource == Claims) || gitOpsSettings.MatchString(q.URL.Path)
}

func (q request) wantsMetadata() bool {
	return strings.Contains(q.Header.Get("Accept"), "as=PartialObjectMetadata")
}

func metadataOf(o Object) *metav1.PartialObjectMetadata {
	partial := meta.AsPartialObjectMetadata(o)
	partial.SetGroupVersionKind(metav1.SchemeGroupVersion.WithKind("PartialObjectMetadata"))
	return partial
}

func respond(code int, contentType string, body []byte) *http.Response {
	return &http.Response{StatusCode: code, Header: http.Header{"Content-Type": {contentType}}, Body: io.NopCloser(bytes.NewReader(body))}
}

func (q request) respond(o runtime.Object, err error) (*http.Response, error) {
	if err != nil {
		return nil, err
	}
	body, err := q.resource.encode(o)
	return respond(http.StatusOK, q.resource.contentType(), body), err
}

func (c *connection) serveRead(q request) (*http.Response, error) {
	query := q.URL.Query()
	switch {
	case q.subresource == "log":
		text, err := c.cluster.log(q.name, query.Get("previous") == "true")
		return respond(http.StatusOK, "text/plain", []byte(text)), err
	case q.name != "":
		return q.respond(c.cluster.get(q.resource, q.name))
	}
	s, err := selecting(q.resource, metav1.ListOptions{LabelSelector: query.Get("labelSelector"), FieldSelector: query.Get("fieldSelector")})
	if err != nil {
		return nil, err
	}
	if query.Get("watch") == "true" {
		return c.serveWatch(q, s)
	}
	if q.wantsMetadata() {
		list := metav1.PartialObjectMetadataList{ListMeta: metav1.ListMeta{ResourceVersion: strconv.Itoa(c.cluster.version)}}
		list.SetGroupVersionKind(metav1.SchemeGroupVersion.WithKind("PartialObjectMetadataList"))
		for _, o := range c.cluster.list(s) {
			list.Items = append(list.Items, *metadataOf(o))
		}
		body, err := json.Marshal(list)
		return respond(http.StatusOK, runtime.ContentTypeJSON, body), err
	}
	list, err := q.resource.empty("List")
	if err != nil {
		return nil, err
	}
	var items []runtime.Object
	for _, o := range c.cluster.list(s) {
		items = append(items, o)
	}
	return q.respond(list, errors.Join(meta.SetList(list, items), meta.NewAccessor().SetResourceVersion(list, strconv.Itoa(c.cluster.version))))
}

func (c *connection) serveWatch(q request, s selection) (*http.Response, error) {
	ctx, cancel := context.WithCancel(q.Context())
	listing := q.URL.Query().Get("sendInitialEvents") == "true"
	w := c.cluster.watch(ctx, c.caller, s, listing || q.URL.Query().Get("resourceVersion") == "")
	if listing {
		empty, err := q.resource.empty("")
		bookmark, ok := empty.(Object)
		if !ok {
			cancel()
			return nil, err
		}
		bookmark.SetResourceVersion(strconv.Itoa(c.cluster.version))
		bookmark.SetAnnotations(map[string]string{metav1.InitialEventsAnnotationKey: "true"})
		w.events <- event{watch.Bookmark, bookmark}
	}
	response := respond(http.StatusOK, q.resource.contentType(), nil)
	if q.wantsMetadata() {
		response.Header.Set("Content-Type", runtime.ContentTypeJSON)
	}
	response.Body = &stream{watcher: w, cancel: cancel, onlyMetadata: q.wantsMetadata()}
	return response, nil
}

// stream is the body of a watch.
type stream struct {
	*watcher
	cancel context.CancelFunc
	buffer bytes.Buffer
	// onlyMetadata is true for the watch of a metadata informer.
	onlyMetadata bool
}

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	if s.buffer.Len() == 0 {
		select {
		case <-s.done:
			return 0, io.EOF
		case e := <-s.events:
			if err := s.encode(e); err != nil {
				return 0, err
			}
		}
	}
	return s.buffer.Read(p)
}

func (s *stream) encode(e event) error {
	if s.onlyMetadata {
		return json.NewEncoder(&s.buffer).Encode(metav1.WatchEvent{Type: string(e.kind), Object: runtime.RawExtension{Object: metadataOf(e.object)}})
	}
	raw, err := s.resource.encode(e.object)
	if err != nil {
		return err
	}
	frame := metav1.WatchEvent{Type: string(e.kind), Object: runtime.RawExtension{Raw: raw}}
	if s.resource.custom() {
		return json.NewEncoder(&s.buffer).Encode(frame)
	}
	if raw, err = frame.Marshal(); err == nil {
		_, err = protobuf.LengthDelimitedFramer.NewFrameWriter(&s.buffer).Write(raw)
	}
	return err
}

// Close implements io.Closer.
func (s *stream) Close() error {
	s.cancel()
	return nil
}

func (c *connection) serveWrite(q request) (*http.Response, error) {
	opts := Options{Manager: q.URL.Query().Get("fieldManager"), Subresource: q.subresource, DryRun: q.URL.Query().Has("dryRun")}
	switch {
	case q.Method == http.MethodPatch:
		return q.respond(c.patch(q.Context(), q.resource, q.name, types.PatchType(q.Header.Get("Content-Type")), q.body, opts))
	case q.Method == http.MethodPost && q.subresource == "":
		decoded, err := runtime.Decode(scheme.Codecs.UniversalDeserializer(), q.body)
		o, ok := decoded.(Object)
		if !ok {
			return nil, err
		}
		if owner := metav1.GetControllerOfNoCopy(o); q.resource == Pods && (owner == nil || owner.Kind != kinds[StatefulSets].Kind) {
			return nil, forbidden(Pods) // so no image is pulled in advance
		}
		return q.respond(c.create(q.Context(), q.resource, o, opts))
	case q.Method == http.MethodDelete && q.resource == Pods:
		var options metav1.DeleteOptions
		if _, _, err := scheme.Codecs.UniversalDeserializer().Decode(q.body, nil, &options); err != nil {
			return nil, err
		}
		w := Write{Verb: "delete", Resource: Pods, Name: q.name, Effect: len(options.DryRun) == 0}
		return q.respond(&corev1.Pod{}, c.caller.Write(q.Context(), w, func() error { return c.cluster.DeletePod(q.name, options) }))
	}
	return nil, c.cluster.unsupported(q.Method + " " + q.URL.Path)
}
