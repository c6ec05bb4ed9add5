package step

import "github.com/rollcall-dev/rollcall/internal/fault"

// LogNeedsError logs why status.needs may be incomplete. err may be nil.
func (s *Session) LogNeedsError(err error) {
	const message = "the guard may not protect everything that the validators need"
	switch {
	case err == nil, fault.HasCode(err, fault.LockLost): // the run that has begun records the needs itself
	case fault.HasCode(err, fault.Config): // doctor reports the missing permission
		s.Log.Debug(message, "error", err)
	default:
		s.Log.Warn(message, "error", err)
	}
}
