// Package offercheck validates the values of package offer, field by field, and estimates their
// encoded sizes. Package taskcheck combines the checks of a task's fields.
package offercheck
