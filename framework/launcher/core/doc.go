// Package core defines the values that package framework/launcher takes and returns, such as [Task],
// [Retry] and [Outcome], and their limits. Read about them here, and name the types as launcher.Task
// and so on.
package core
