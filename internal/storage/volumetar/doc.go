// Package volumetar is what the tar archive of a persistent volume needs beyond package archive/tar:
// extended attributes, sparse files, and a check that writes nothing.
//
// The format is that of GNU tar with --xattrs and --sparse: PAX records named SCHILY.xattr.NAME, and
// version 1.0 of its sparse entries.
//
// # What an archive keeps
//
// A save, a restore and a move all use the same tar format.
//
// An archive has files, directories, symbolic and hard links, modes, and times to the second.
// Sockets, fifos and devices are left out. A restore drops the setuid and setgid bits of files.
//
// A restore uses an owner's name if the slave knows that name, and otherwise the number. An app
// with an image or a numeric user runs under the same number on every slave, whatever the slave
// calls that number. Move and restore its volumes with --numeric-owner, which ignores names. Both
// slaves need the same --user-namespace-base. A slave without root owns all that it restores.
//
// An archive has the holes of sparse files, the extended attributes user.*, and POSIX ACLs with
// numeric IDs, in the format of tar --sparse --xattrs. If the new volume cannot hold an attribute,
// the restore or the move fails. Other attributes, such as security.capability, grant or need
// privileges. They are left out, and a warning names them.
//
// A slave that is not on Linux drops all attributes. save warns of such a slave. move refuses it
// without --allow-attribute-loss. So does restore, unless it has seen that the file has no
// attributes.
//
// A restore refuses an archive that is cut off, has no entries, or has data after its end marker.
// It also refuses a name with .., and an entry below a link. Tar has no checksum of the content, so
// keep a checksum beside each backup.
//
// # Limits
//
//   - Bytes of a restore or a move: the volume's size, and 2 TiB of holes; save warns if the
//     archive will need more.
//   - Entries: 10,000 and one for each KiB of the size, up to 4,000,000; 126 directories deep; 128
//     MiB of directories' names and attributes.
//   - Disk for a restore: room for the new data beside the old, above --min-free-disk.
//   - Room for a move: the instance's resources on the new slave, and twice in its role's quota.
//   - Copies at once on a slave: 32, and 8 for a tenant; a client may be silent for 5 minutes.
//
// Replacing a volume that has data needs Linux, and a file system that can exchange two
// directories, such as ext4, XFS or Btrfs. A restored volume of more than 1,000 files is held to
// its size by scans, not by a project quota.
package volumetar
