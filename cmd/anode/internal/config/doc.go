// Package config reads the configuration files and keys of nodes and clients. It is the only
// package that uses viper and reads YAML. It takes the structure of a file from YAML, and reads
// each value with package parse, as it does for variables and flags.
package config
