{class=0xffff,type=0x0,len=8}->tun_metadata5
