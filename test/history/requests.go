package history

import "slices"

// Requests is an upper bound of the stake movements that the user has asked for (I4). A request
// may be refused, interrupted or overtaken, so the desired count is only known to be in a range.
type Requests struct {
	// Lowest and highest bound the desired count.
	Lowest, highest int
	// stakes and unstakes are how many validators may join and leave without being named.
	stakes, unstakes int
	// removed and returned are the validators that the user has named.
	removed, returned []string
}

// NewRequests returns the requests at the start of a history.
func NewRequests() Requests { return RequestsOf(InitialValidators) }

// RequestsOf returns the requests at the start of a history with n validators.
func RequestsOf(n int) Requests { return Requests{Lowest: n, highest: n} }

// RequestCount records a request for n validators.
func (r *Requests) RequestCount(n int) {
	r.stakes += max(0, n-r.Lowest)
	r.unstakes += max(0, r.highest-n)
	r.Lowest, r.highest = min(r.Lowest, n), max(r.highest, n)
}

// RequestRemoval records the command "remove".
func (r *Requests) RequestRemoval(name string) {
	r.removed = append(r.removed, name)
	r.Lowest--
}

// RequestReplacement records the command "replace".
func (r *Requests) RequestReplacement(name string) {
	r.removed = append(r.removed, name)
	r.stakes++
	r.highest++
}

// RequestReturn records the command "reinstate".
func (r *Requests) RequestReturn(name string) {
	r.returned = append(r.returned, name)
	r.highest++
}

// RequestMember records that a restored backup has the validator as a member.
func (r *Requests) RequestMember(name string) { r.returned = append(r.returned, name) }

// RequestNonMember records that a restored backup lacks the validator.
func (r *Requests) RequestNonMember(name string) { r.removed = append(r.removed, name) }

// AllowsStake reports whether the user has asked to stake a validator, and uses up the request.
func (r *Requests) AllowsStake(name string) bool {
	if !slices.Contains(r.returned, name) {
		r.stakes--
	}
	return r.stakes >= 0
}

// AllowsUnstake reports whether the user has asked to unstake a validator, and uses up the request.
func (r *Requests) AllowsUnstake(name string) bool {
	if !slices.Contains(r.removed, name) {
		r.unstakes--
	}
	return r.unstakes >= 0
}
