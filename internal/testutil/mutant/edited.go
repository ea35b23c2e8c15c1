package mutant

// edited is true in a build with the edits: their overlay replaces this file.
const edited = false
