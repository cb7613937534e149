// Package cmdutil holds what commands share: connection flags and contexts, settings files, errors
// and exit statuses, and output that is safe for a terminal.
//
// # The file of contexts
//
// Contexts are stored in $MEROS_CONFIG, by default ~/.config/meros/config.yaml (on macOS, under
// ~/Library/Application Support). Relative paths start at that directory. Commands rewrite the file
// when they learn of new masters, which drops its comments. Over TLS they look for new masters once
// an hour, and keep up to 16 addresses.
package cmdutil
