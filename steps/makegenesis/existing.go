package makegenesis

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file keeps a network that has lost its ConfigMap from getting a second genesis, or other keys for its validators.

// requireNewNetwork returns an error if the network has run before, unless nothing that it has used must be generated.
func (m genesisMaker) requireNewNetwork(ctx context.Context) error {
	evidence, err := m.evidenceOfEarlierRun(ctx)
	switch {
	case err != nil, evidence == "":
		return err
	case m.config.KeysOnly:
		return m.requireUsedKeys(ctx, 0)
	}
	return fault.New(fault.Refused, "ConfigMap %s is missing, but network %s has run before, so no new genesis is made", configMapName, m.session.Network.Name).
		Because("%s", evidence).
		WithAdvice("run %s, or take the genesis from a volume: see docs/guides/backup-and-restore.md#without-the-genesis; "+
			"to give up that chain instead, see docs/guides/reset-a-chain.md#change-the-genesis", remedy.Restore().InNamespace(m.session.Clients.Namespace))
}

// evidenceOfEarlierRun returns a fact that shows that the network has had a chain; empty if there is none.
//
// A new StatefulSet has a pod and a claim that wait for the genesis. So a claim counts only if it is older than the
// StatefulSet, or if the validators have been started.
func (m genesisMaker) evidenceOfEarlierRun(ctx context.Context) (string, error) {
	vnet, clients := m.session.Network, m.session.Clients
	if height := census.RecordedHeight(vnet); height > 0 {
		return fmt.Sprintf("its status records height %d", height), nil
	}
	set, err := workload.StatefulSetOf(ctx, clients, roster.LayoutOf(vnet), 0)
	if err != nil {
		return "", err
	}
	if set.Status.ReadyReplicas > 0 {
		return "StatefulSet " + set.Name + " has ready pods", nil
	}
	claims, err := clients.Kube.CoreV1().PersistentVolumeClaims(clients.Namespace).List(ctx,
		metav1.ListOptions{LabelSelector: networkLabel + "=" + vnet.Name})
	if err != nil {
		return "", kube.WrapAPIError(err, "list", "persistentvolumeclaims", clients.Namespace, "")
	}
	startedReplicas, _ := workload.LastSetReplicas(set)
	for _, claim := range claims.Items {
		if claim.DeletionTimestamp == nil && (startedReplicas > 0 || claim.CreationTimestamp.Before(&set.CreationTimestamp)) {
			return "claim " + claim.Name + " may have its data", nil
		}
	}
	return "", nil
}

// requireUsedKeys returns an error if a member, or one of the first genesisCount validators, has no Secret.
func (m genesisMaker) requireUsedKeys(ctx context.Context, genesisCount int) error {
	vnet := m.session.Network
	used, _ := roster.LayoutOf(vnet).ValidatorsForCount(int(network.TargetCount(vnet, network.CountInputs{}))) // fewer names may be listed
	for ordinal := range genesisCount {
		used = append(used, ordinal)
	}
	for _, ordinal := range used.Union(nil) {
		if err := m.requireSecrets(ctx, ordinal, census.KeySecretNames(vnet, ordinal)...); err != nil {
			return err
		}
	}
	return nil
}

// requireSecrets returns an error if a Secret of a validator is missing, unless the validator is retired.
func (m genesisMaker) requireSecrets(ctx context.Context, ordinal int, names ...string) error {
	if roster.LayoutOf(m.session.Network).IsRetired(ordinal) {
		return nil
	}
	ns := m.session.Clients.Namespace
	for _, name := range names {
		_, err := m.session.Clients.Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return fault.New(fault.Refused, "Secret %s/%s is missing, and a new key would identify a different validator", ns, name).
				WithAdvice("restore the Secret: %s; if that key is lost and was never staked, add the validator to spec.retired", remedy.Restore().InNamespace(ns))
		}
		if err != nil {
			return kube.WrapAPIError(err, "get", "secrets", ns, name)
		}
	}
	return nil
}
