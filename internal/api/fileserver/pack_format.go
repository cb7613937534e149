package fileserver

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/meros-project/meros/internal/proto/files"
)

// A pack holds small files of one space. This is a stored format, with big-endian numbers:
//
//	magic     8 bytes
//	count     1 byte
//	records   for each file, its SHA-256 digest and its size in 4 bytes
//	checksum  CRC-32 (IEEE) of the above
//	contents  in the order of the records
const (
	packMagic     = "MEROSPK1"
	recordsOffset = len(packMagic) + 1
	recordBytes   = sha256.Size + 4
	// Stored packs are as large as batches, so the limits of those must never shrink.
	maxPackHeader = recordsOffset + int(uint8(files.MaxBatchFiles))*recordBytes + crc32.Size
	maxPackBytes  = maxPackHeader + files.MaxBatchBytes
)

var errDamagedPack = errors.New("the pack's header is damaged")

type digest [sha256.Size]byte

// An extent is the place of a file in its pack.
type extent struct{ offset, size int64 }

// encodePack takes at most files.MaxBatchFiles small files.
func encodePack(contents map[digest][]byte) []byte {
	header := append([]byte(packMagic), byte(len(contents)))
	parts := make([][]byte, 1, 1+len(contents))
	for sum, data := range contents {
		header = append(header, sum[:]...)
		header = binary.BigEndian.AppendUint32(header, uint32(len(data)))
		parts = append(parts, data)
	}
	parts[0] = binary.BigEndian.AppendUint32(header, crc32.ChecksumIEEE(header))
	return bytes.Join(parts, nil)
}

// readPackHeader returns the files of a pack. Of a truncated one it returns those that are whole.
func readPackHeader(pack *io.SectionReader) (map[digest]extent, error) {
	header := make([]byte, maxPackHeader)
	n, err := pack.ReadAt(header, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	count := int(header[len(packMagic)])
	end := recordsOffset + count*recordBytes
	if !bytes.HasPrefix(header, []byte(packMagic)) || end+crc32.Size > n {
		return nil, errDamagedPack
	}
	if crc32.ChecksumIEEE(header[:end]) != binary.BigEndian.Uint32(header[end:]) {
		return nil, errDamagedPack
	}
	extents := make(map[digest]extent, count)
	offset := int64(end + crc32.Size)
	for record := header[recordsOffset:end]; len(record) > 0; record = record[recordBytes:] {
		size := int64(binary.BigEndian.Uint32(record[sha256.Size:]))
		if size > files.MaxSmallFile {
			return nil, errDamagedPack
		}
		if offset+size <= pack.Size() {
			extents[digest(record)] = extent{offset, size}
		}
		offset += size
	}
	return extents, nil
}
