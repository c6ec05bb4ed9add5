package main

import "k8s.io/client-go/features"

// The controller's informers list and queue as those of the client-go that it was released with.
func init() {
	gates := features.FeatureGates().(interface {
		Set(features.Feature, bool) error
	})
	for _, f := range []features.Feature{
		features.WatchListClient, features.AtomicFIFO, features.UnlockWhileProcessingFIFO, features.InOrderInformersBatchProcess,
	} {
		if err := gates.Set(f, false); err != nil {
			panic(err)
		}
	}
}
