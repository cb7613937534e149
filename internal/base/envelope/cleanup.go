package envelope

import (
	"strconv"
	"strings"
	"time"
)

// Limits of a job's clean-ups.
const (
	MaxCleanups = 100
	// MaxCleanupInput bounds the input of one, and MaxCleanupBytes all with their options.
	MaxCleanupInput = 4 << 10
	MaxCleanupBytes = 128 << 10
	// CleanupDeadline is that of a clean-up which has none of its own.
	CleanupDeadline = time.Hour
)

// CleanupSuffix ends the key of a child that is a clean-up. No other key can have it.
const CleanupSuffix = "~cleanup"

// CleanupKey returns the key of the child that runs a clean-up.
func CleanupKey(id string) string { return id + CleanupSuffix }

const finalInfix = "~end"

// FinalKey returns the key of the child that runs a final call after the nth end of its parent, which may
// be retried. It counts as a clean-up.
func FinalKey(id string, n int) string { return CleanupKey(id + finalInfix + strconv.Itoa(n)) }

// IsFinalKey reports whether a child's key is a FinalKey.
func IsFinalKey(key string) bool { return strings.Contains(key, finalInfix) }
