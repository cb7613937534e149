package main

func clusterBenchmarks() []benchmark { return nil }
