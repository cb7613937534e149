//go:build !linux

package main

func floorBenchmarks() []benchmark { return nil }
