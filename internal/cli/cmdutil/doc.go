// Package cmdutil holds what commands share: connection flags and contexts, settings files, errors
// and exit statuses, and output that is safe for a terminal.
package cmdutil
