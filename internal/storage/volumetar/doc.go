// Package volumetar is what the tar archive of a persistent volume needs beyond package archive/tar:
// extended attributes, sparse files, and a check that writes nothing.
//
// The format is that of GNU tar with --xattrs and --sparse: PAX records named SCHILY.xattr.NAME, and
// version 1.0 of its sparse entries.
//
// docs/reference/volume-archives.md says what an archive keeps, and its limits.
package volumetar
