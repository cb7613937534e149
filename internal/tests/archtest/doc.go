// Package archtest tests the shape of the tree: cores are pure, large dependencies have
// listed importers, and imports go one way.
//
// The rules are data in rules.go and linking_test.go; each refusal prints the rule's reason. Imports are read from the source of every file, whatever its
// build tags, tests excepted.
package archtest
