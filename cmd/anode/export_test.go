package main

// NewRoot lets the tests of the binary list its commands.
var NewRoot = newRoot
