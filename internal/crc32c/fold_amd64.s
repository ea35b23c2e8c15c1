#include "textflag.h"

// The method is that of Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ
// Instruction" (Intel, 2009). To move 16 bytes forward by a stride of 2,048 bits, their halves are
// multiplied by x^(2048+32) and x^(2048-32) modulo the polynomial. The bits of these factors are
// reversed, and shifted left by one.
DATA factors<>+0(SB)/8, $0xdcb17aa4
DATA factors<>+8(SB)/8, $0xb9e02b86
GLOBL factors<>(SB), RODATA|NOPTR, $16

// STEP moves the 64 bytes in a register forward by a stride, and adds the bytes that are there.
#define STEP(offset, sum) \
	VPCLMULQDQ $0x00, Z4, sum, Z5  \
	VPCLMULQDQ $0x11, Z4, sum, sum \
	VPTERNLOGD $0x96, offset(SI), Z5, sum

// func fold(short *[stride]byte, state uint32, p []byte)
TEXT ·fold(SB), NOSPLIT, $0-40
	MOVQ short+0(FP), DI
	MOVL state+8(FP), AX
	MOVQ p_base+16(FP), SI
	MOVQ p_len+24(FP), CX

	VBROADCASTI32X4 factors<>(SB), Z4
	VMOVD           AX, X0
	VPXORD          0(SI), Z0, Z0
	VMOVDQU32       64(SI), Z1
	VMOVDQU32       128(SI), Z2
	VMOVDQU32       192(SI), Z3

next:
	SUBQ $256, CX
	JZ   done
	ADDQ $256, SI
	STEP(0, Z0)
	STEP(64, Z1)
	STEP(128, Z2)
	STEP(192, Z3)
	JMP  next

done:
	VMOVDQU32 Z0, 0(DI)
	VMOVDQU32 Z1, 64(DI)
	VMOVDQU32 Z2, 128(DI)
	VMOVDQU32 Z3, 192(DI)
	VZEROUPPER
	RET
