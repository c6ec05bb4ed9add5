package history

// Followers is where the sentries and the RPC node of a network run. Its validators and the RPC node connect
// only to the sentries. A network has either followers or further nodes, and at most seven validators.
type Followers string

// The layouts.
const (
	FollowersTogether Followers = "an RPC node and two sentries in one StatefulSet"
	FollowersApart    Followers = "an RPC node and two sentries with a StatefulSet each"
)

// The values of Action.Validator for the followers.
const (
	SentryA = FirstSentry + iota
	SentryB
	RPCNode
)
