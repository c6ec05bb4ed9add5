package history

var worldKinds = []Kind{RollMigrating, ForceUnlock, StraySigner}
