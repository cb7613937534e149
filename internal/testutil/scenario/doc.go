// Package scenario finds the scenario files of a package for its tests.
package scenario
