// Package parse reads what people type and save: text, words, numbers, durations, sizes, times,
// addresses and paths. Flags, environment variables, configuration files, key files and statements
// all use these readers, so a value has one meaning wherever it is written.
//
// A library does the reading where one has our meaning. A reader refuses all other forms, and its
// error says what to write. The caller adds the name of the setting and the value.
package parse
