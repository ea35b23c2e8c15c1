// Package statement parses and runs the statements of `anode txn`.
//
//	get KEY
//	put KEY VALUE
//	put KEY VALUE ttl TIME
//	delete KEY
//	add KEY NUMBER
//	append KEY VALUE
//	check KEY = VALUE
//	check KEY != VALUE
//	check KEY exists
//	check KEY absent
//	scan PREFIX
//	scan PREFIX limit NUMBER
//
// Statements end at a semicolon or at the end of a line. Spaces separate words. A # at the start of
// a word begins a comment. A word in double quotes can have any characters, with the escapes of Go.
// In single quotes nothing has a special meaning. `anode shell` has the same words.
package statement
