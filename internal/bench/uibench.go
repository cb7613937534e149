package main

func uiBenchmarks() []benchmark { return nil }
