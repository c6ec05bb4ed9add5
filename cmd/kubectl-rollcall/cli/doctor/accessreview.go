package doctor

import (
	"context"
	"slices"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	authorization "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// permission is one request that an RBAC rule allows. An empty name stands for all objects.
type permission struct{ verb, group, resource, name string }

// expandRules returns the distinct permissions that RBAC rules grant.
func expandRules(rules []rbacv1.PolicyRule) (permissions []permission) {
	for _, rule := range rules {
		names := rule.ResourceNames
		if len(names) == 0 {
			names = []string{""}
		}
		for _, group := range rule.APIGroups {
			for _, resource := range rule.Resources {
				for _, verb := range rule.Verbs {
					for _, name := range names {
						if p := (permission{verb, group, resource, name}); !slices.Contains(permissions, p) {
							permissions = append(permissions, p)
						}
					}
				}
			}
		}
	}
	return permissions
}

// describePermissions lists permissions, grouped by verb and resource, for example "get secrets (alice, bob), list pods".
func describePermissions(permissions []permission) string {
	var requests []string
	names := map[string][]string{}
	for _, p := range permissions {
		request := p.verb + " " + p.resource
		if !slices.Contains(requests, request) {
			requests = append(requests, request)
		}
		if p.name != "" {
			names[request] = append(names[request], p.name)
		}
	}
	for i, request := range requests {
		if len(names[request]) > 0 {
			requests[i] += " (" + strings.Join(names[request], ", ") + ")"
		}
	}
	return strings.Join(requests, ", ")
}

// concurrentReviews is the number of access reviews that are sent at once. It replaces the client's rate limit, which is turned off.
const concurrentReviews = 8

// deniedPermissions returns the required permissions that a ServiceAccount lacks. If account is empty, it checks the user's own permissions.
func (e *examination) deniedPermissions(ctx context.Context, account string, required []permission) ([]permission, error) {
	return e.deniedPermissionsWithConfig(ctx, e.session.Config, account, required)
}

// deniedPermissionsWithConfig is like deniedPermissions, for the cluster and the identity in config.
func (e *examination) deniedPermissionsWithConfig(
	ctx context.Context, config *rest.Config, account string, required []permission,
) (denied []permission, err error) {
	config = rest.CopyConfig(config)
	config.QPS, config.Timeout = -1, kube.TimeoutOf(config)
	client, err := authorization.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	// After an error, no further review is started. The reviews in flight are not canceled, because client-go logs each canceled request.
	queueCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	allowed := make([]bool, len(required))
	workqueue.ParallelizeUntil(queueCtx, concurrentReviews, len(required), func(i int) {
		var err error
		if allowed[i], err = reviewAccess(ctx, client, e.session.Clients.Namespace, account, required[i]); err != nil {
			cancel(err)
		}
	})
	for i, p := range required {
		if !allowed[i] {
			denied = append(denied, p)
		}
	}
	return denied, context.Cause(queueCtx)
}

// reviewAccess asks the API server whether a ServiceAccount has a permission. If account is empty, it asks about the user.
func reviewAccess(
	ctx context.Context, client authorization.AuthorizationV1Interface, ns, account string, p permission,
) (allowed bool, err error) {
	resource, subresource, _ := strings.Cut(p.resource, "/")
	request := &authorizationv1.ResourceAttributes{
		Namespace:   ns,
		Verb:        p.verb,
		Group:       p.group,
		Resource:    resource,
		Subresource: subresource,
		Name:        p.name,
	}
	if account == "" {
		response, err := client.SelfSubjectAccessReviews().Create(ctx, &authorizationv1.SelfSubjectAccessReview{
			Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: request},
		}, metav1.CreateOptions{})
		return err == nil && response.Status.Allowed, err
	}
	response, err := client.LocalSubjectAccessReviews(ns).Create(ctx, &authorizationv1.LocalSubjectAccessReview{
		ObjectMeta: metav1.ObjectMeta{Namespace: ns},
		Spec: authorizationv1.SubjectAccessReviewSpec{
			User:   "system:serviceaccount:" + ns + ":" + account,
			Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + ns, "system:authenticated"}, ResourceAttributes: request,
		},
	}, metav1.CreateOptions{})
	return err == nil && response.Status.Allowed, err
}
