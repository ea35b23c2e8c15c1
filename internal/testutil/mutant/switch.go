package mutant

import "os"

// Variable is the environment variable that switches a mutant on when a process starts.
const Variable = "ANODE_MUTANT"

// active is the mutant that is switched on, or "". Tests that set it must not run in parallel.
var active = os.Getenv(Variable)

// On reports whether a mutant is switched on.
func On(name string) bool { return active == name }

// Set switches a mutant on and all others off. "" switches all off.
func Set(name string) { active = name }
