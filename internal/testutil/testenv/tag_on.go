//go:build integration

package testenv

// integrationBuild reports whether the tests were built with the tag `integration`.
const integrationBuild = true
