package history

// This file chooses the network of a history of Worlds.

// podNamesWindow is a slashing window in which a run can wait for the DNS cache.
const podNamesWindow = 600

// chooseSetup adds the options that Generate leaves out, and the quantities.
func (d dice) chooseSetup(s *Setup) {
	s.World = d.world()
	s.Resyncs, s.NodeStatus, s.NodeReader = !d.oneIn(3), d.oneIn(2), d.oneIn(3)
	s.LateTx, s.LostTx, s.LateHalt, s.Witnesses = d.oneIn(5), d.oneIn(8), d.oneIn(4), d.oneIn(8)
	s.Ordered, s.BlockProbe, s.FullSet = d.oneIn(8), d.oneIn(10), d.oneIn(8)
	s.Survive = d.oneIn(12) || s.Zones > 0 && d.oneIn(2)
	s.Offline, s.Protected = d.oneIn(12), d.oneIn(16)
	s.Keyless, s.Arriving = s.Offline, len(s.Powers()) >= InitialValidators && !s.Offline && d.oneIn(8)
	s.SlowStop = d.oneIn(16)
	if s.SlowStop {
		s.Window = max(s.Window, pick(d.Rand, []int{120, 900, 900})/max(1, s.BlockSeconds), 120)
	}
	if s.Topology == PodNames {
		s.Window = max(s.Window, podNamesWindow)
	}
}

func (d dice) world() World {
	rate := func() int { return pick(d.Rand, []int{0, 0, 0, 0, 2, 10}) }
	w := World{
		Stakes: d.stakes(), BlockSeconds: pick(d.Rand, []int{0, 0, 0, 0, 2, 5}), Window: pick(d.Rand, []int{0, 0, 0, 0, 200, 400}),
		StartSeconds: pick(d.Rand, []int{0, 0, 0, 0, 0, 0, 0, 5, 5, 20, 20, 90}), AttachSeconds: pick(d.Rand, []int{0, 0, 0, 0, 0, 10}),
		Zones: pick(d.Rand, []int{0, 0, 0, 0, 3, 4, 7}), UnbondingBlocks: pick(d.Rand, []int{0, 8, 40}),
		FailedReads: rate(), SlowReads: rate(), FailedQueries: rate(), SlowQueries: rate(), MissedVotes: rate(),
	}
	if d.oneIn(8) {
		w.Topology = pick(d.Rand, []Topology{Star, Line, PodNames, PodNames})
	}
	if d.oneIn(100) { // slow blocks keep the history short
		w.StartSeconds, w.BlockSeconds = pick(d.Rand, []int{400, 1800}), 5
	}
	// The documentation asks for spec.safety.restartSeconds if a restart takes longer than its default.
	if slower := w.StartSeconds + w.AttachSeconds; slower > 5 {
		w.RestartSeconds = slower + 15
		w.Window = max(w.Window, pick(d.Rand, []int{1, 6, 6, 6})*w.RestartSeconds/max(1, w.BlockSeconds), 120)
	}
	return w
}

func (d dice) stakes() (stakes Stakes) {
	n := pick(d.Rand, []int{1, 2, 3, 4, 4, 4, 4, 4, 4, 5, 5, 5, 5, 5, 5, 5, 6, 6, 7, 8 + d.IntN(MaxValidators-7)})
	equal, others := d.oneIn(3), int64(0)
	for i := range n {
		stakes[i] = 100
		if !equal {
			stakes[i] = 60 + 2*d.Int64N(40)
		}
		others += stakes[i]
	}
	largest := d.IntN(min(n, InitialValidators))
	others -= stakes[largest]
	if n > 1 && d.oneIn(3) {
		// Exactly a third, just below a third, and exactly two thirds.
		stakes[largest] = pick(d.Rand, []int64{others / 2, others/2 - 1, others/2 - 1, 2 * others})
	}
	return stakes
}
