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

// permission is one request that a rule allows. An empty name stands for all objects.
type permission struct{ verb, group, resource, name string }

// expand returns the distinct permissions of rules.
func expand(rules []rbacv1.PolicyRule) (all []permission) {
	for _, r := range rules {
		names := r.ResourceNames
		if len(names) == 0 {
			names = []string{""}
		}
		for _, group := range r.APIGroups {
			for _, resource := range r.Resources {
				for _, verb := range r.Verbs {
					for _, name := range names {
						if p := (permission{verb, group, resource, name}); !slices.Contains(all, p) {
							all = append(all, p)
						}
					}
				}
			}
		}
	}
	return all
}

// describe lists permissions, with the names of one verb and resource in parentheses.
func describe(all []permission) string {
	var requests []string
	names := map[string][]string{}
	for _, p := range all {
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

// concurrentReviews bounds the load on the API server, in place of the client's rate limit.
const concurrentReviews = 8

// denied returns the permissions that the API server does not give a ServiceAccount, or the user
// if account is empty.
func (x *examination) denied(ctx context.Context, account string, all []permission) ([]permission, error) {
	return x.deniedAt(ctx, x.session.Config, account, all)
}

// deniedAt is denied for another cluster or identity.
func (x *examination) deniedAt(
	ctx context.Context, config *rest.Config, account string, all []permission,
) (denied []permission, err error) {
	config = rest.CopyConfig(config)
	config.QPS, config.Timeout = -1, kube.TimeoutOf(config)
	client, err := authorization.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	// An error cancels only the queue and not the pending requests, because client-go logs each cancelled request.
	queue, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	allowed := make([]bool, len(all))
	workqueue.ParallelizeUntil(queue, concurrentReviews, len(all), func(i int) {
		var err error
		if allowed[i], err = review(ctx, client, x.session.Clients.Namespace, account, all[i]); err != nil {
			cancel(err)
		}
	})
	for i, p := range all {
		if !allowed[i] {
			denied = append(denied, p)
		}
	}
	return denied, context.Cause(queue)
}

func review(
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
		got, err := client.SelfSubjectAccessReviews().Create(ctx, &authorizationv1.SelfSubjectAccessReview{
			Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: request},
		}, metav1.CreateOptions{})
		return err == nil && got.Status.Allowed, err
	}
	got, err := client.LocalSubjectAccessReviews(ns).Create(ctx, &authorizationv1.LocalSubjectAccessReview{
		ObjectMeta: metav1.ObjectMeta{Namespace: ns},
		Spec: authorizationv1.SubjectAccessReviewSpec{
			User:   "system:serviceaccount:" + ns + ":" + account,
			Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + ns, "system:authenticated"}, ResourceAttributes: request,
		},
	}, metav1.CreateOptions{})
	return err == nil && got.Status.Allowed, err
}
