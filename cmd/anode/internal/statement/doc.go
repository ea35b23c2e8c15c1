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
// Statements end at a semicolon or at the end of a line. # begins a comment. Spaces separate words.
// A word in double quotes can have any characters, with the escapes of Go.
package statement
