package nodecases

import (
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// guardedBlocks is the documented number of blocks for which a key must be silent.
const guardedBlocks = 20

var (
	refused     = Outcome{Exit: fault.Refused}
	waits       = Outcome{Exit: fault.Transient}
	badSettings = Outcome{Exit: 78}
	replaced    = Outcome{Request: "a", Result: nodeapi.Replaced, NewData: true}
	unproven    = Outcome{Request: "a", NewData: true}
	declined    = Outcome{Request: "a", Result: nodeapi.ResyncFailed}

	good = Request{ID: "a", Source: GoodArchive}
)

func starts(all ...Start) Case { return Case{Starts: all} }

// Table has the cases by name. A start without Want must run the chain binary and change nothing.
var Table = map[string]Case{
	"an ordinary restart":    starts(Start{}, Start{NewPod: true}),
	"a restart without peer": starts(Start{Alone: true}),
	"a missing Secret":       starts(Start{Secret: NoSecret, Want: Outcome{Exit: fault.Config}}),

	"another key":                 starts(Start{Secret: SecondKey, Want: refused}, Start{}),
	"a rotated key":               starts(Start{Secret: SecondKey, Rotated: true}, Start{Rotated: true, Want: refused}),
	"a rotated key without peer":  starts(Start{Secret: SecondKey, Rotated: true, Alone: true, Want: refused}),
	"any key on an unused volume": {NewVolume: true, Starts: []Start{{}, {Secret: SecondKey}}},

	"a vote in the latest block":        starts(Start{Voted: Height, Want: refused}),
	"a vote in the last guarded block":  starts(Start{Voted: Height - guardedBlocks, Want: refused}),
	"a vote before the guarded blocks":  starts(Start{Voted: Height - guardedBlocks - 1}),
	"a vote that no peer reports":       starts(Start{Voted: Height, Alone: true}),
	"a peer with the key":               starts(Start{Twin: true, Want: refused}),
	"a new volume and a vote":           {NewVolume: true, Starts: []Start{{Voted: Height - 1, Want: refused}, {}}},
	"a first start without peer":        {NewVolume: true, Starts: []Start{{Alone: true}}},
	"a later first start needs a peer":  {NewVolume: true, Joiner: true, Starts: []Start{{Alone: true, Want: waits}, {}}},
	"a remote signer guards its key":    starts(Start{Secret: PublicKey, Voted: Height}),
	"a key that was handed over":        starts(Start{Secret: PublicKey}, Start{Want: refused}),
	"a rotation after a handover":       starts(Start{Secret: PublicKey}, Start{Secret: SecondKey, Rotated: true}, Start{Secret: SecondKey, Rotated: true}),
	"a first key after a remote signer": {NewVolume: true, Starts: []Start{{Secret: PublicKey}, {}, {}}},
	"a key returns from a remote signer": starts(
		Start{Secret: PublicKey, Signer: true}, Start{Voted: Height - 1, Want: refused}, Start{Alone: true, Want: waits}, Start{},
	),

	"bad settings": starts(
		Start{BadSettings: true, Want: badSettings}, Start{BadSettings: true, Want: Outcome{PreviousSettings: true}},
		Start{BadSettings: true, NewPod: true, Want: badSettings}, Start{},
	),
	"a halt height": starts(Start{HaltHeight: 400, Want: Outcome{HaltHeight: 400}}),

	"a state sync": starts(Start{Request: Request{ID: "a"}, Want: replaced}),
	"a request is carried out once": starts(
		Start{Request: good, Want: replaced}, Start{Request: Request{ID: "a", Source: DamagedArchive}, Want: replaced},
		Start{Want: Outcome{Result: nodeapi.Replaced, NewData: true}},
	),
	"a damaged archive": starts(
		Start{Request: Request{"a", DamagedArchive, 90}, Want: declined}, Start{Request: good, Want: declined},
	),
	"a broken archive": starts(
		Start{Request: Request{ID: "a", Source: BrokenArchive}, Want: Outcome{Exit: fault.Transient, Result: nodeapi.ResyncFailed}},
		Start{Request: Request{ID: "a", Source: BrokenArchive}, Want: declined},
	),
	"an interrupted proof": starts(Start{Request: good, Interrupted: true, Want: unproven}, Start{Request: good, Want: replaced}),
	"a withdrawn request keeps its minimum signing height": starts(
		Start{Request: Request{"a", GoodArchive, 90}, Interrupted: true, Want: Outcome{Request: "a", NewData: true, Raised: 90}},
		Start{Want: Outcome{Result: nodeapi.ResyncFailed, Raised: 90}},
	),
	"a minimum signing height lowers nothing": starts(Start{Request: Request{"a", GoodArchive, Signed - 1}, Want: replaced}),
	"a new volume signs above the chain's height": {NewVolume: true, Starts: []Start{
		{Request: Request{"a", GoodArchive, 90}, Want: Outcome{Request: "a", Result: nodeapi.Replaced, NewData: true, Raised: Height}},
	}},
	"a new volume needs no minimum signing height": {NewVolume: true, Starts: []Start{
		{Request: good, Want: Outcome{Request: "a", Result: nodeapi.Replaced, NewData: true, Raised: Height}},
	}},
}
