package metadata

import "github.com/anodekv/anode/internal/wire"

// News is the body of a question for the bootstrap number, and of its answer.
//
// The frames are sealed with the replica key of the key file. Entries count only in the bootstrap
// that they name, and old ones change nothing, so a recorded frame does no harm.
type News struct {
	// Disk is the ID of the sender's data directory.
	Disk uint64
	// Unused keeps the places of the following fields, because the encoding is positional.
	Unused uint64
	// Metadata is whole if the receiver is known to have another digest. Otherwise it has the
	// bootstrap number, the layout, and the entry about the sender.
	Metadata Metadata
	// Unnumbered: the sender has found a promise without a bootstrap number, so the cluster is not
	// new.
	Unnumbered bool
	// Name is the name of the sender. A command has none.
	Name string
	// Digest is that of the sender's metadata.
	Digest uint64
	// Proof is all that an unknown address gets. It asks again, with this in Header.Chosen.
	Proof wire.Op
	// To is the name of the node that the sender expects at this address, if any.
	To string
	// Doubtful: most nodes have another bootstrap number than the sender, or it cannot tell yet.
	Doubtful bool
	// Ballot is that of a command's plan. In the answer it is the highest one that the node knows.
	Ballot Ballot
	// Padding makes a short question as large as an encrypted answer with a Proof. An unknown
	// address gets no answer that is larger than its question.
	Padding []byte
}

// ReadNews returns the news in the body of a frame. They are zero if it has none.
func ReadNews(body []byte) (got News) {
	if len(body) == 0 || wire.DecodeValue(body, &got) != nil {
		return News{}
	}
	return got
}

// NewsBytes is what a frame with the metadata may need beyond the file: for the other fields of
// [News], and for the entries that the nodes write when they start.
const NewsBytes = 1024
