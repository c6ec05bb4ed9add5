// Package exec supports any chain through the chain's command-line tool. Each command is a
// list of arguments with placeholders, and results are extracted with JSONPath. The configuration
// is one YAML document, Config, in the option "commands".
//
// Guarantees:
//   - No shell is used: an argument stays one argument, whatever a placeholder expands to.
//   - An operator key is written only to files with mode 0600 in an in-memory (tmpfs) directory
//     with mode 0700, which is removed after each use. The key never appears in an argument
//     or the environment, and is redacted from the tool's output before that output is quoted.
//   - Every command has a time limit and an output limit. If it exceeds either, its whole process
//     group is killed.
//   - A transaction is signed before it is sent, so its hash can be reported and searched for, and
//     the same bytes are resent after a lost response. The wait ends when the tool finds the
//     transaction in a block with code 0.
//   - The adapter queries the validator first, and sends no transaction if the validator already has the
//     requested state.
//
// The adapter cannot detect incorrect results from the tool. Each query starts a process, so
// checking a network with many validators takes seconds.
package exec
