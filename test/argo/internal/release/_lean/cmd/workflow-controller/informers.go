package main

import "k8s.io/client-go/features"

// releasedGates let the controller's informers list and queue as those of the client-go that it was released with.
type releasedGates struct{ features.Gates }

func (g releasedGates) Enabled(f features.Feature) bool {
	switch f {
	case features.WatchListClient, features.AtomicFIFO, features.UnlockWhileProcessingFIFO, features.InOrderInformersBatchProcess:
		return false
	}
	return g.Gates.Enabled(f)
}

func init() { features.ReplaceFeatureGates(releasedGates{features.FeatureGates()}) }
