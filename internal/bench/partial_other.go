//go:build !linux

package main

func partialBenchmarks() []benchmark { return nil }
