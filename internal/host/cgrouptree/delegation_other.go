//go:build !linux

package cgrouptree

func (realKernel) delegated(string) bool { return false }

func (realKernel) unitProperty(string, string) string { return "" }
