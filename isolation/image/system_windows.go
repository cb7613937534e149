package image

// No slave runs on Windows. This file lets programs that import the package build there.

const noFollow = 0

func syncAll(string) error { return errNoMounts }
