package ombackup

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"iter"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A list of blocks consists of pages, and ends with a zero byte. A page has the id of a container and the length of
// the rest as uvarints. For each block, in order, there follow its local id minus that of the one before it and its
// length as uvarints, and its CRC32C.

// pageBytes is the size at which a page ends. With its last block, it still fits an allocation of 64 KiB.
const pageBytes = 64<<10 - 32

// Block is a block within a container.
type Block struct {
	Local, Length uint64
	CRC           uint32
}

// BlockPage holds some blocks of a container, in about 8 bytes each.
type BlockPage struct {
	Container uint64
	encoded   []byte
}

// WriteBlocks encodes a list of blocks. Each block comes with the id of its container, and the list must be sorted by
// container and block id. The output consists of pages of up to about pageBytes, each for one container:
//
//	page:  container id | size of the entries in bytes | entries
//	entry: block id minus the previous id in the page | length | CRC32C
func WriteBlocks(w io.Writer, blocks iter.Seq2[uint64, *ompb.ContainerBlock]) error {
	out := bufio.NewWriter(w) // it keeps the first error for Flush
	var page BlockPage
	var last uint64
	endPage := func() {
		if len(page.encoded) > 0 {
			header := binary.AppendUvarint(nil, page.Container)
			header = binary.AppendUvarint(header, uint64(len(page.encoded)))
			out.Write(header)
			out.Write(page.encoded)
		}
		page.encoded = page.encoded[:0]
		last = 0
	}
	for container, b := range blocks {
		if container != page.Container || len(page.encoded) >= pageBytes {
			endPage()
		}
		page.Container = container
		page.encoded = binary.AppendUvarint(page.encoded, b.Local-last)
		page.encoded = binary.AppendUvarint(page.encoded, b.Length)
		page.encoded = binary.BigEndian.AppendUint32(page.encoded, b.Crc32C)
		last = b.Local
	}
	endPage()
	out.WriteByte(0) // the container id 0 ends the list
	return out.Flush()
}

// ReadBlocks reads a list of blocks, and nothing after it.
func ReadBlocks(r *bufio.Reader) (pages []BlockPage, err error) {
	for {
		container, err := binary.ReadUvarint(r)
		if err != nil || container == 0 { // a zero ends the list
			return pages, err
		}
		size, err := binary.ReadUvarint(r)
		if err != nil || size > 2*pageBytes { // a page exceeds pageBytes only by its last block
			return nil, errors.Join(errors.New("the metadata server's block list is damaged"), err)
		}
		page := BlockPage{container, make([]byte, size)}
		if _, err := io.ReadFull(r, page.encoded); err != nil {
			return nil, err
		}
		pages = append(pages, page)
	}
}

// Blocks decodes the blocks of the page, in order.
func (p BlockPage) Blocks() []Block {
	// An entry has two varints, the difference to the previous block's id and the length, and then the checksum.
	const crcSize = 4
	const smallestEntry = 1 + 1 + crcSize
	blocks := make([]Block, 0, len(p.encoded)/smallestEntry)
	var blockID uint64
	for rest := p.encoded; len(rest) > 0; {
		idDelta, n := binary.Uvarint(rest)
		rest = rest[n:]
		length, n := binary.Uvarint(rest)
		rest = rest[n:]
		blockID += idDelta
		blocks = append(blocks, Block{Local: blockID, Length: length, CRC: binary.BigEndian.Uint32(rest)})
		rest = rest[crcSize:]
	}
	return blocks
}
