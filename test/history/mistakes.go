package history

// Storage is where nodes without rollcall-node keep their data, and whether their pods show that.
type Storage string

// The kinds of storage besides a visible home on the claim, which is the zero value.
const (
	HiddenHome       Storage = "hidden-home"        // a start script puts the home on the claim
	WrongMount       Storage = "wrong-mount"        // --home is beside the claim
	HiddenWrongMount Storage = "hidden-wrong-mount" // a start script puts the home beside the claim
	ResettingScript  Storage = "resetting-script"   // a start script puts the home on the claim, and empties it
)

// Ephemeral reports whether a new pod starts without data.
func (s Storage) Ephemeral() bool {
	return s == WrongMount || s == HiddenWrongMount || s == ResettingScript
}

// SetWrongProbe is an edit whose defect appears only after a node has signed many blocks.
const SetWrongProbe Kind = "set a liveness probe that never passes"
