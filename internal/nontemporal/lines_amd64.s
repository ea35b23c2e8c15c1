//go:build !race

#include "textflag.h"

// func copyLines(dst, src []byte)
// It needs only SSE2, which every amd64 processor has.
TEXT ·copyLines(SB), NOSPLIT, $0-48
	MOVQ dst_base+0(FP), DI
	MOVQ dst_len+8(FP), CX
	MOVQ src_base+24(FP), SI
	SHRQ $6, CX
	JZ   done

next:
	MOVOU  0(SI), X0
	MOVOU  16(SI), X1
	MOVOU  32(SI), X2
	MOVOU  48(SI), X3
	MOVNTO X0, 0(DI)
	MOVNTO X1, 16(DI)
	MOVNTO X2, 32(DI)
	MOVNTO X3, 48(DI)
	ADDQ   $64, SI
	ADDQ   $64, DI
	DECQ   CX
	JNZ    next

	// Without the fence, a later store could become visible first.
	SFENCE

done:
	RET

// STEP copies 48 bytes from AX to DI, and adds 16 bytes of each block at SI to its checksum. The
// stores go to one place after the other, because three places at once are much slower.
#define STEP(i) \
	MOVOU  (48*i)(AX), X0;         \
	MOVOU  (48*i+16)(AX), X1;      \
	MOVOU  (48*i+32)(AX), X2;      \
	MOVNTO X0, (48*i)(DI);         \
	MOVNTO X1, (48*i+16)(DI);      \
	MOVNTO X2, (48*i+32)(DI);      \
	CRC32Q (16*i)(SI), R8;         \
	CRC32Q (16*i+4096)(SI), R9;    \
	CRC32Q (16*i+8192)(SI), R10;   \
	CRC32Q (16*i+8)(SI), R8;       \
	CRC32Q (16*i+4096+8)(SI), R9;  \
	CRC32Q (16*i+8192+8)(SI), R10

// func copyAndSumTriples(dst, src *byte, sums *uint32, n int)
TEXT ·copyAndSumTriples(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), AX
	MOVQ sums+16(FP), DX
	MOVQ n+24(FP), BX

triple:
	MOVQ AX, SI
	MOVL $-1, R8
	MOVL $-1, R9
	MOVL $-1, R10
	MOVQ $(4096/64), CX

lines:
	STEP(0)
	STEP(1)
	STEP(2)
	STEP(3)
	ADDQ $64, SI
	ADDQ $192, AX
	ADDQ $192, DI
	DECQ CX
	JNZ  lines

	NOTL R8
	NOTL R9
	NOTL R10
	MOVL R8, 0(DX)
	MOVL R9, 4(DX)
	MOVL R10, 8(DX)
	ADDQ $12, DX
	DECQ BX
	JNZ  triple

	SFENCE
	RET
