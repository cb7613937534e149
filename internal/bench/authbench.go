package main

func authBenchmarks() []benchmark { return nil }
