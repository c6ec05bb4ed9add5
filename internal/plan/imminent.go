package plan

import "time"

// ImminentWithin is how long before its height an upgrade counts as imminent. A waiting upgrade takes the lock then.
const ImminentWithin = 10 * time.Minute

// TimeUntilHeight estimates the time until the chain reaches a height. It returns 0 if the chain has reached it, or if
// head is 0 because no node responds.
func TimeUntilHeight(height, head int64, interval time.Duration) time.Duration {
	if head == 0 {
		return 0
	}
	return time.Duration(max(0, height-head)) * interval
}
