//go:build !integration

package testenv

// IntegrationBuild reports whether the tests were built with the tag `integration`. A test that
// runs in both tiers can use it to try more cases in the longer one.
const IntegrationBuild = false
