package main

func funcBenchmarks() []benchmark { return nil }
