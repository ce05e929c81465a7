/* The addresses are those of QEMU's mps2-an386 board. The stack gets the RAM that the heap leaves. */
MEMORY
{
  FLASH : ORIGIN = 0x00000000, LENGTH = 4M
  RAM : ORIGIN = 0x20000000, LENGTH = 256K
}
