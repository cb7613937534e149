//go:build !linux

package taskdir

func deniesSearch(string, int, []int) bool { return false }
