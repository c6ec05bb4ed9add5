package exec

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/yamltext"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/jsonpath"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// optionCommands is the adapter's only option. Its value is a Config in YAML.
const optionCommands = "commands"

// Config describes a chain's command-line tool. Arguments and files may hold placeholders: {{.Name}} for each field of
// PlaceholderValues.
type Config struct {
	// Program is the tool: a path, or a name in PATH.
	Program string `json:"program"`
	// Timeout is the time limit of one command. The default is 20s.
	Timeout metav1.Duration `json:"timeout,omitempty"`
	// HaltAfter is how long the adapter waits for a new block before it considers the chain halted. If ten block
	// intervals take longer, the adapter waits for ten block intervals instead. The default is 90s.
	HaltAfter metav1.Duration `json:"haltAfter,omitempty"`
	// TimeoutBlocks is the number of blocks during which a transaction is searched for and resent. The default is 20.
	// {{.TimeoutHeight}} is the current height plus this number. If more than half of these blocks pass while the tool
	// signs, the adapter signs again with a correspondingly higher {{.TimeoutHeight}}.
	TimeoutBlocks int64 `json:"timeoutBlocks,omitempty"`
	// ChangeDelay is the number of blocks between a transaction and its effect on the validator set.
	// The default is 2, as in CometBFT.
	ChangeDelay int64 `json:"changeDelay,omitempty"`
	// Denom is the denomination of amounts. PowerReduction is the number of tokens per unit of voting
	// power; the default is 1.
	Denom          string `json:"denom,omitempty"`
	PowerReduction int64  `json:"powerReduction,omitempty"`
	// Statuses maps the tool's status of a validator with stake to Rollcall's status.
	// StatusesWithoutStake does the same for a validator without stake.
	Statuses             map[string]chain.Status `json:"statuses"`
	StatusesWithoutStake map[string]chain.Status `json:"statusesWithoutStake"`
	// SequenceMismatch is a regular expression that matches the rejection of a transaction whose account sequence was
	// already used. The adapter then signs the transaction again.
	SequenceMismatch string `json:"sequenceTrouble,omitempty"`
	// AlreadySent is a regular expression that recognizes the broadcast of a transaction that the node already has. It
	// is matched against the tool's error output, or against the results of Broadcast in the form "code CODE: LOG".
	AlreadySent string `json:"alreadySent,omitempty"`

	// Key imports the operator's key from {{.KeyFile}} into the tool's home directory, {{.Home}}. The commands Account
	// and Operator then print that key's account address and validator operator address.
	Key      Command `json:"key"`
	Account  Command `json:"account"`
	Operator Command `json:"operator"`

	// Node queries the status of {{.Node}}. Results: chainID, height, and optionally version, nodeID,
	// time, appHash, catchingUp, peers, address, power.
	Node Command `json:"node"`
	// Set queries the validator set at {{.Height}}. Results: pubKeys (base64, ed25519), powers.
	Set Command `json:"set"`
	// Commit queries the commit of {{.Height}}. Results: addresses, votes, and optionally time. The regular
	// expression VoteForBlock matches a vote for the block, and VoteForNil matches a vote for nil.
	Commit       Command `json:"commit"`
	VoteForBlock string  `json:"voteForBlock"`
	VoteForNil   string  `json:"voteForNil,omitempty"`
	// Record queries the validator {{.Operator}}. Results: status, tokens, and optionally jailed,
	// jailedUntil, pubKey.
	Record Command `json:"record"`
	// Tx queries the transaction {{.Hash}}. Results: height, code, log.
	Tx Command `json:"tx"`

	// Stake creates a validator. StakeAgain stakes a validator that already exists on the chain; if it
	// is empty, Stake is used.
	Stake      TxCommands `json:"stake"`
	StakeAgain TxCommands `json:"stakeAgain,omitempty"`
	// UnjailAfterStake runs Unjail after StakeAgain, for chains that jail a validator when it
	// withdraws its self-delegation.
	UnjailAfterStake bool       `json:"unjailAfterStake,omitempty"`
	Unstake          TxCommands `json:"unstake"`
	Unjail           TxCommands `json:"unjail,omitempty"`
	// Encode prints the signed transaction in {{.Home}}/signed as base64. The SHA-256 of the decoded bytes
	// is the transaction's hash. Broadcast sends the transaction. Its results: code, log.
	Encode    Command `json:"encode"`
	Broadcast Command `json:"broadcast"`
}

// Command is one call of the tool.
type Command struct {
	// Args are the arguments, with placeholders.
	Args []string `json:"args"`
	// Files maps file names to contents, which may have placeholders. The files are written to
	// {{.Home}} before the command runs.
	Files map[string]string `json:"files,omitempty"`
	// SaveAs is the file in {{.Home}} that receives the tool's output.
	SaveAs string `json:"saveAs,omitempty"`
	// Results maps the name of each result, such as height, to the JSONPath expression that finds it in the output.
	Results map[string]string `json:"results,omitempty"`
	// NotFound is a regular expression that matches the tool's error output when the queried object does not exist.
	NotFound string `json:"notFound,omitempty"`

	// The method compile sets these fields.
	name     string                        // the command's key in the YAML, for error messages
	results  map[string]*jsonpath.JSONPath // the parsed form of Results
	notFound *regexp.Regexp                // the compiled form of NotFound
}

// TxCommands is a sequence of commands that writes a signed transaction to {{.Home}}/signed.
type TxCommands []Command

// PlaceholderValues holds the values of the placeholders. Node is a chain node's RPC URL, and Address is a validator's
// consensus address. There is one more placeholder, {{.Next}}, which is Height plus one.
type PlaceholderValues struct {
	ChainID, Node, Home, KeyFile string
	Height, TimeoutHeight        int64
	Hash                         string
	Operator, Account, Address   string
	PubKey                       string // base64
	Moniker, Amount, Denom, Memo string
	Tokens                       string // the validator's current stake, in decimal digits
}

// byName maps each placeholder's name to its value. text/template is avoided, because its use of reflection
// disables the linker's removal of unused methods, which makes the binary much larger.
func (d PlaceholderValues) byName() map[string]string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	return map[string]string{
		"ChainID": d.ChainID, "Node": d.Node, "Home": d.Home, "KeyFile": d.KeyFile,
		"Height": number(d.Height), "Next": number(d.Height + 1), "TimeoutHeight": number(d.TimeoutHeight), "Hash": d.Hash,
		"Operator": d.Operator, "Account": d.Account, "Address": d.Address, "PubKey": d.PubKey,
		"Moniker": d.Moniker, "Amount": d.Amount, "Denom": d.Denom, "Memo": d.Memo, "Tokens": d.Tokens,
	}
}

var placeholderPattern = regexp.MustCompile(`\{\{\s*\.?([^{}]*?)\s*\}\}`)

// fillPlaceholders replaces the placeholders in text. Command.compile has already rejected unknown placeholders.
func fillPlaceholders(text string, values map[string]string) string {
	return placeholderPattern.ReplaceAllStringFunc(text, func(match string) string {
		return values[placeholderPattern.FindStringSubmatch(match)[1]]
	})
}

// parseConfig reads the options; an error is a fault.Config.
func parseConfig(options map[string]string) (*Config, error) {
	configError := func(format string, args ...any) error {
		return fault.New(fault.Config, "chain options: "+format, args...).WithAdvice("see docs/reference/chains.md")
	}
	for name := range options {
		if name != optionCommands {
			return nil, configError("unknown option %q (the only option is %s)", name, optionCommands)
		}
	}
	config := &Config{
		Timeout: metav1.Duration{Duration: 20 * time.Second}, HaltAfter: metav1.Duration{Duration: 90 * time.Second},
		TimeoutBlocks: 20, ChangeDelay: 2, PowerReduction: 1,
	}
	if err := config.decode([]byte(options[optionCommands])); err != nil {
		return nil, configError("%s: %w", optionCommands, err)
	}
	var problems []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	check(config.Program != "", "`program` is missing")
	check(config.Timeout.Duration >= time.Second && config.Timeout.Duration <= 10*time.Minute,
		"timeout %s must be from 1s to 10m", config.Timeout.Duration)
	check(config.HaltAfter.Duration >= time.Second && config.HaltAfter.Duration <= 24*time.Hour,
		"haltAfter %s must be from 1s to 24h", config.HaltAfter.Duration)
	check(config.TimeoutBlocks >= 2 && config.TimeoutBlocks <= 10000, "timeoutBlocks %d must be from 2 to 10000", config.TimeoutBlocks)
	check(config.ChangeDelay >= 0 && config.ChangeDelay <= 10000, "changeDelay %d must be from 0 to 10000", config.ChangeDelay)
	check(config.PowerReduction > 0, "powerReduction must be positive")
	for _, statusMap := range []map[string]chain.Status{config.Statuses, config.StatusesWithoutStake} {
		for toolStatus, status := range statusMap {
			switch status {
			case chain.Unstaked, chain.Waiting, chain.Bonded, chain.Unstaking, chain.Jailed, chain.Tombstoned:
			default:
				check(false, "status %q maps to %q, which is not one of Unstaked, Waiting, Bonded, Unstaking, Jailed, Tombstoned", toolStatus, status)
			}
		}
	}
	checkPattern := func(what, expression string) {
		_, err := regexp.Compile(expression)
		check(err == nil, "%s: %v", what, err)
	}
	checkPattern("sequenceTrouble", config.SequenceMismatch)
	checkPattern("alreadySent", config.AlreadySent)
	checkPattern("voteForBlock", config.VoteForBlock)
	checkPattern("voteForNil", config.VoteForNil)
	check(config.VoteForBlock != "", "voteForBlock is missing")
	for name, command := range map[string]struct {
		*Command
		requiredResults []string
	}{
		"key": {&config.Key, nil}, "account": {&config.Account, nil}, "operator": {&config.Operator, nil},
		"node": {&config.Node, []string{"chainID", "height"}}, "set": {&config.Set, []string{"pubKeys", "powers"}},
		"commit": {&config.Commit, []string{"addresses", "votes"}}, "record": {&config.Record, []string{"status", "tokens"}},
		"tx": {&config.Tx, []string{"height", "code"}}, "encode": {&config.Encode, nil}, "broadcast": {&config.Broadcast, []string{"code"}},
	} {
		check(command.Args != nil, "%s has no args", name)
		for _, result := range command.requiredResults {
			check(command.Results[result] != "", "%s has no result %s", name, result)
		}
		problems = append(problems, command.compile(name))
	}
	for name, commands := range map[string]TxCommands{"stake": config.Stake, "stakeAgain": config.StakeAgain,
		"unstake": config.Unstake, "unjail": config.Unjail} {
		writesSigned := false
		for i := range commands {
			problems = append(problems, commands[i].compile(fmt.Sprintf("%s[%d]", name, i)))
			writesSigned = writesSigned || commands[i].SaveAs == signedFileName
		}
		check(writesSigned || len(commands) == 0, "%s does not write the file %s: add saveAs: %s to the command that signs",
			name, signedFileName, signedFileName)
	}
	check(len(config.Stake) > 0 && len(config.Unstake) > 0, "stake and unstake are required")
	if err := errors.Join(problems...); err != nil {
		return nil, configError("%s: %s", optionCommands, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return config, nil
}

// compile reads a command's expressions, and checks its placeholders.
func (c *Command) compile(name string) error {
	c.name = name
	var problems []error
	knownPlaceholders := PlaceholderValues{}.byName()
	check := func(what, text string) {
		for _, match := range placeholderPattern.FindAllStringSubmatch(text, -1) {
			if _, ok := knownPlaceholders[match[1]]; !ok {
				problems = append(problems, fmt.Errorf("%s: %s: unknown placeholder %s", name, what, match[0]))
			}
		}
	}
	for i, arg := range c.Args {
		check(fmt.Sprintf("args[%d]", i), arg)
	}
	for file, text := range c.Files {
		if strings.ContainsAny(file, "/\\") || file == "" {
			problems = append(problems, fmt.Errorf("%s: file %q is not a plain file name", name, file))
		}
		check(file, text)
	}
	if strings.ContainsAny(c.SaveAs, "/\\") {
		problems = append(problems, fmt.Errorf("%s: saveAs %q is not a plain file name", name, c.SaveAs))
	}
	c.results = map[string]*jsonpath.JSONPath{}
	for result, path := range c.Results {
		expression := jsonpath.New(result).AllowMissingKeys(true)
		if err := expression.Parse(path); err != nil {
			problems = append(problems, fmt.Errorf("%s: result %s: %w", name, result, err))
		}
		c.results[result] = expression
	}
	if c.NotFound != "" {
		var err error
		if c.notFound, err = regexp.Compile(c.NotFound); err != nil {
			problems = append(problems, fmt.Errorf("%s: notFound: %w", name, err))
		}
	}
	return errors.Join(problems...)
}

// maxCommandsSize limits the option commands, with its aliases expanded, in bytes.
const maxCommandsSize = 256 << 10

func (c *Config) decode(text []byte) error {
	if _, err := yamltext.Decode(text, maxCommandsSize); err != nil { // it limits what aliases and nesting can cost below
		return err
	}
	return yaml.UnmarshalStrict(text, c)
}
