// Package core defines the values that package framework/marathon takes and returns, such as [App],
// [Deployment] and [Request]. Read about them here, and name them as marathon.App and so on.
package core
